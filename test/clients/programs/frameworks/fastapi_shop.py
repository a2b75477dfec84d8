"""A FastAPI service that describes itself at /openapi.json. It stores nothing. CORS_ORIGIN may call it from a browser."""
import os
import re
from datetime import date, datetime
from decimal import Decimal
from enum import Enum
from typing import Annotated, Literal
from uuid import UUID

from fastapi import APIRouter, Cookie, Depends, FastAPI, Form, Header, Path, Query, UploadFile
from fastapi.middleware.cors import CORSMiddleware
from fastapi.security import HTTPBearer
from pydantic import BaseModel, Field, HttpUrl


class Genre(str, Enum):
    novel = "novel"
    poetry = "poetry"


class Author(BaseModel):
    name: str = Field(min_length=1, max_length=40)
    born: date | None = None


class Book(BaseModel):
    title: str = Field(min_length=1, max_length=40)
    pages: int | None = Field(default=None, ge=1, le=5000)
    price: Decimal | None = Field(default=None, max_digits=6, decimal_places=2)
    isbn: str | None = Field(default=None, pattern=r"^\d{13}$")
    url: HttpUrl | Literal[""] = ""
    genre: Genre = Genre.novel
    in_stock: bool = True
    tags: set[str] = set()
    ratings: dict[str, float] = {}
    size: tuple[int, int] | None = None
    author: Author | None = None


class Pet(BaseModel):
    name: str | None = None


class Cat(Pet):
    type: Literal["Cat"]
    lives: int = Field(default=9, ge=1, le=9)


class Dog(Pet):
    type: Literal["Dog"]
    tricks: list[str] = []


AnyPet = Annotated[Cat | Dog, Field(discriminator="type")]


class Home(BaseModel):
    pets: list[AnyPet] = []
    favorite: AnyPet | None = None


api = APIRouter(prefix="/api")
BookId = Annotated[int, Path(ge=1)]


@api.get("/books")
def list_books(
    in_stock: bool | None = None,
    genre: Genre | None = None,
    limit: Annotated[int, Query(ge=1, le=100)] = 20,
    ids: Annotated[list[int], Query()] = [],
    since: datetime | None = None,
    search: str | None = None,
    x_request_id: Annotated[UUID | None, Header()] = None,
    visits: Annotated[int | None, Cookie()] = None,
):
    return []


@api.post("/books")
def create_book(book: Book):
    return {}


@api.get("/books/{id}")
def read_book(id: BookId):
    return Book(title="Emma")


@api.put("/books/{id}")
def replace_book(id: BookId, book: Book):
    return {}


@api.delete("/books/{id}", dependencies=[Depends(HTTPBearer())])
def delete_book(id: BookId):
    return {}


@api.post("/pets")
def create_pet(pet: AnyPet):
    return {}


@api.post("/homes")
def create_home(home: Home):
    return {}


@api.post("/covers")
def upload_cover(file: UploadFile, caption: Annotated[str, Form()] = ""):
    return {"size": file.size}


@api.get("/reports/{name}.{ext}")
def read_report(name: str, ext: Literal["json", "csv"]):
    return {"name": name, "ext": ext}


@api.get("/files/{path:path}")
def read_file(path: str):
    return {}


class Account(BaseModel):
    name: str = Field(max_length=20)
    password: str = Field(pattern=re.compile(r"^(?=.*\d).{8,}$"))


# This application has a document of its own, since Troop cannot run a pattern with lookahead.
accounts = FastAPI()


@accounts.post("/new")
def create_account(account: Account):
    return {}


app = FastAPI()
app.include_router(api)
app.mount("/accounts", accounts)
app.add_middleware(
    CORSMiddleware, allow_origins=[os.environ["CORS_ORIGIN"]], allow_methods=["*"], allow_headers=["*"]
)
