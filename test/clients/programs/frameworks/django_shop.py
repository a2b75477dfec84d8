"""A Django REST service that describes itself at /schema. It stores nothing. CORS_ORIGIN may call it from a browser."""
import os
from datetime import UTC, datetime

import django
from django.conf import settings

settings.configure(
    ALLOWED_HOSTS=["127.0.0.1"],
    CORS_ALLOWED_ORIGINS=[os.environ["CORS_ORIGIN"]],
    INSTALLED_APPS=["rest_framework", "django_filters", "drf_spectacular", "corsheaders"],
    MIDDLEWARE=["corsheaders.middleware.CorsMiddleware", "django.middleware.common.CommonMiddleware"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
    REST_FRAMEWORK={
        "DEFAULT_AUTHENTICATION_CLASSES": [],
        "DEFAULT_FILTER_BACKENDS": ["django_filters.rest_framework.DjangoFilterBackend"],
        "DEFAULT_PAGINATION_CLASS": "rest_framework.pagination.LimitOffsetPagination",
        "DEFAULT_RENDERER_CLASSES": ["rest_framework.renderers.JSONRenderer"],
        "DEFAULT_SCHEMA_CLASS": "drf_spectacular.openapi.AutoSchema",
        "PAGE_SIZE": 20,
        "UNAUTHENTICATED_USER": None,
    },
    ROOT_URLCONF=__name__,
    SECRET_KEY="test",
    SPECTACULAR_SETTINGS={"SERVE_INCLUDE_SCHEMA": False},
)
django.setup()

# These modules read the settings when they are imported.
from django.core.asgi import get_asgi_application
from django.core.validators import MaxValueValidator, MinValueValidator
from django.db import models
from django.urls import include, path
from drf_spectacular.utils import OpenApiParameter, PolymorphicProxySerializer, extend_schema
from drf_spectacular.views import SpectacularAPIView
from rest_framework import parsers, routers, serializers, viewsets
from rest_framework.decorators import api_view, parser_classes
from rest_framework.response import Response


class Book(models.Model):
    title = models.CharField(max_length=40)
    pages = models.IntegerField(null=True, blank=True, validators=[MinValueValidator(1), MaxValueValidator(5000)])
    price = models.DecimalField(max_digits=6, decimal_places=2, null=True, blank=True)
    url = models.URLField(blank=True)
    contact = models.EmailField(blank=True)
    slug = models.SlugField(blank=True)
    genre = models.CharField(max_length=10, choices=[("novel", "Novel"), ("poetry", "Poetry")], blank=True, null=True)
    in_stock = models.BooleanField(default=True)
    published = models.DateField(null=True, blank=True)
    details = models.JSONField(null=True, blank=True)
    created = models.DateTimeField(auto_now_add=True)

    class Meta:
        app_label = "shop"


class BookSerializer(serializers.ModelSerializer):
    class Meta:
        model = Book
        fields = "__all__"

    def save(self):
        self.instance = Book(id=1, **self.validated_data)


class BookViewSet(viewsets.ModelViewSet):
    queryset = Book.objects.none()
    serializer_class = BookSerializer
    filterset_fields = {"in_stock": ["exact"], "genre": ["exact"], "pages": ["gte", "in"], "published": ["gte"]}

    def get_object(self):
        id = serializers.IntegerField().run_validation(self.kwargs["pk"])
        return Book(id=id, title="Emma", created=datetime(2026, 1, 1, tzinfo=UTC))

    def perform_destroy(self, instance):
        pass


class CatSerializer(serializers.Serializer):
    type = serializers.CharField()
    lives = serializers.IntegerField(min_value=1, max_value=9, required=False)


class DogSerializer(serializers.Serializer):
    type = serializers.CharField()
    tricks = serializers.ListField(child=serializers.CharField(), required=False)


class PetSerializer(serializers.Serializer):
    type = serializers.ChoiceField(["Cat", "Dog"])


class CoverSerializer(serializers.Serializer):
    file = serializers.FileField()
    caption = serializers.CharField(required=False, allow_blank=True)


pets = {"Cat": CatSerializer, "Dog": DogSerializer}


def validated(serializer_class, request):
    serializer = serializer_class(data=request.data)
    serializer.is_valid(raise_exception=True)
    return serializer.validated_data


@extend_schema(request=PolymorphicProxySerializer("Pet", pets, "type"), responses=dict)
@api_view(["POST"])
def create_pet(request):
    validated(pets[validated(PetSerializer, request)["type"]], request)
    return Response({})


@extend_schema(request=CoverSerializer, responses=dict)
@api_view(["POST"])
@parser_classes([parsers.MultiPartParser])
def upload_cover(request):
    return Response({"size": validated(CoverSerializer, request)["file"].size})


@extend_schema(parameters=[OpenApiParameter("ext", str, "path", enum=["json", "csv"])], responses=dict)
@api_view(["GET"])
def read_report(request, name, ext):
    return Response({"name": name, "ext": serializers.ChoiceField(["json", "csv"]).run_validation(ext)})


router = routers.DefaultRouter()
router.register("books", BookViewSet)
urlpatterns = [
    path("api/", include(router.urls)),
    path("api/pets/", create_pet),
    path("api/covers/", upload_cover),
    path("api/reports/<str:name>.<str:ext>", read_report),
    path("schema", SpectacularAPIView.as_view()),
]
app = get_asgi_application()
