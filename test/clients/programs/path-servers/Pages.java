// Tomcat with one servlet for each mapping. A servlet responds with the name of its page.
// Arguments: the port, a working directory, `default` or `lenient`, and the mappings.
import jakarta.servlet.http.HttpServlet;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.util.List;
import org.apache.catalina.startup.Tomcat;

public class Pages {
  public static void main(String[] args) throws Exception {
    var tomcat = new Tomcat();
    tomcat.setPort(Integer.parseInt(args[0]));
    tomcat.setBaseDir(args[1]);
    var connector = tomcat.getConnector();
    connector.setProperty("address", "127.0.0.1");
    if (args[2].equals("lenient")) {
      connector.setEncodedSolidusHandling("decode");
      connector.setAllowBackslash(true);
    }
    var context = tomcat.addContext("", null);
    for (var mapping : List.of(args).subList(3, args.length)) {
      Tomcat.addServlet(context, mapping, new HttpServlet() {
        @Override
        protected void doGet(HttpServletRequest request, HttpServletResponse response) throws IOException {
          response.getWriter().print(mapping);
        }
      });
      context.addServletMappingDecoded(mapping, mapping);
    }
    tomcat.start();
    tomcat.getServer().await();
  }
}
