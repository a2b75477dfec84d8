// A Spring Boot service that describes itself at /v3/api-docs. It stores nothing. CORS_ORIGIN may call it from a
// browser.
package shop;

import com.fasterxml.jackson.annotation.JsonSubTypes;
import com.fasterxml.jackson.annotation.JsonTypeInfo;
import jakarta.validation.Valid;
import jakarta.validation.constraints.*;
import java.math.BigDecimal;
import java.time.LocalDate;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.SpringBootConfiguration;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.web.bind.annotation.*;
import org.springframework.web.multipart.MultipartFile;

@SpringBootConfiguration(proxyBeanMethods = false)
@EnableAutoConfiguration
@RestController
@RequestMapping("/api")
@CrossOrigin("${CORS_ORIGIN}")
public class Shop {
  public enum Genre { novel, poetry }

  public enum Extension { json, csv }

  public record Author(@NotBlank @Size(max = 40) String name, LocalDate born) {}

  public record Book(
      @NotNull @Size(min = 1, max = 40) String title,
      @Min(1) @Max(5000) Integer pages,
      @DecimalMin("0.01") BigDecimal price,
      @Pattern(regexp = "\\d{13}") String isbn,
      @Email String contact,
      String url,
      Genre genre,
      Boolean in_stock,
      Set<String> tags,
      Map<String, Double> ratings,
      @Valid Author author) {}

  @JsonTypeInfo(use = JsonTypeInfo.Id.NAME, property = "type")
  @JsonSubTypes({@JsonSubTypes.Type(value = Cat.class, name = "Cat"), @JsonSubTypes.Type(value = Dog.class, name = "Dog")})
  public abstract static class Pet {
    public String name;
  }

  public static class Cat extends Pet {
    @Min(1) @Max(9) public Integer lives;
  }

  public static class Dog extends Pet {
    public List<String> tricks;
  }

  public record Home(List<@Valid Pet> pets, @Valid Pet favorite) {}

  public enum Method { Card, Transfer }

  /** Unlike that of a pet, the tag of a payment is a field with an enum type. */
  @JsonTypeInfo(use = JsonTypeInfo.Id.NAME, include = JsonTypeInfo.As.EXISTING_PROPERTY, property = "method", visible = true)
  @JsonSubTypes({@JsonSubTypes.Type(value = Card.class, name = "Card"), @JsonSubTypes.Type(value = Transfer.class, name = "Transfer")})
  public abstract static class Payment {
    @NotNull public Method method;
  }

  public static class Card extends Payment {
    @Min(1) @Max(12) public Integer installments;
  }

  public static class Transfer extends Payment {
    @Size(max = 20) public String reference;
  }

  /** The tags of deliveries differ from the class names. */
  @JsonTypeInfo(use = JsonTypeInfo.Id.NAME, property = "by")
  @JsonSubTypes({@JsonSubTypes.Type(value = Parcel.class, name = "parcel"), @JsonSubTypes.Type(value = Pickup.class, name = "pickup")})
  public abstract static class Delivery {}

  public static class Parcel extends Delivery {
    @Min(1) @Max(30) public Integer kilograms;
  }

  public static class Pickup extends Delivery {
    public String store;
  }

  public static void main(String[] args) {
    SpringApplication.run(Shop.class, args);
  }

  @GetMapping("/books")
  public List<Book> listBooks(
      @RequestParam(name = "in_stock", required = false) Boolean inStock,
      @RequestParam(name = "genre", required = false) Genre genre,
      @RequestParam(name = "limit", defaultValue = "20") @Min(1) @Max(100) int limit,
      @RequestParam(name = "ids", required = false) List<Long> ids,
      @RequestParam(name = "search", required = false) String search,
      @RequestHeader(name = "X-Request-Id", required = false) UUID requestId) {
    return List.of();
  }

  public static class Paging {
    public Integer page;

    public void setPage(Integer page) {
      this.page = page;
    }
  }

  /** Spring reads each field from the query, but springdoc declares the object as one required parameter. */
  @GetMapping("/authors")
  public List<Author> listAuthors(Paging paging) {
    return List.of();
  }

  @PostMapping("/books")
  public void createBook(@Valid @RequestBody Book book) {}

  @GetMapping("/books/{id}")
  public Book readBook(@PathVariable("id") long id) {
    return new Book("Emma", null, null, null, null, "", Genre.novel, true, Set.of(), Map.of(), null);
  }

  @PutMapping("/books/{id}")
  public void replaceBook(@PathVariable("id") long id, @Valid @RequestBody Book book) {}

  @DeleteMapping("/books/{id}")
  public void deleteBook(@PathVariable("id") long id) {}

  @PostMapping("/pets")
  public void createPet(@Valid @RequestBody Pet pet) {}

  @PostMapping("/homes")
  public void createHome(@Valid @RequestBody Home home) {}

  @PostMapping("/payments")
  public void createPayment(@Valid @RequestBody Payment payment) {}

  @PostMapping("/deliveries")
  public void createDelivery(@Valid @RequestBody Delivery delivery) {}

  @PostMapping(path = "/covers", consumes = "multipart/form-data")
  public Map<String, Long> uploadCover(
      @RequestPart("file") MultipartFile file, @RequestParam(name = "caption", required = false) String caption) {
    return Map.of("size", file.getSize());
  }

  /** Without `consumes`, springdoc declares a JSON body. */
  @PostMapping("/samples")
  public void uploadSample(@RequestParam("file") MultipartFile file) {}

  @GetMapping("/reports/{name}.{ext}")
  public Map<String, Object> readReport(@PathVariable("name") String name, @PathVariable("ext") Extension ext) {
    return Map.of("name", name, "ext", ext);
  }
}
