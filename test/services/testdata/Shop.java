import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import com.zaxxer.hikari.HikariDataSource;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.sql.SQLException;
import java.util.concurrent.Executors;

/** A web service that stores a row for each request. Its settings come from the environment. */
public final class Shop {
  private static final String ORDER = "INSERT INTO orders DEFAULT VALUES RETURNING session_user";

  private Shop() {}

  /** Serves until the process is ended. */
  public static void main(String[] arguments) throws IOException {
    var pool = new HikariDataSource();
    pool.setJdbcUrl(System.getenv("JDBC_URL"));
    pool.setMaxLifetime(1000 * Long.parseLong(System.getenv("POOL_LIFETIME")));
    pool.setMaximumPoolSize(3);

    var server = HttpServer.create(new InetSocketAddress("127.0.0.1", Integer.parseInt(System.getenv("PORT"))), 0);
    server.setExecutor(Executors.newCachedThreadPool());
    server.createContext("/", exchange -> order(pool, exchange));
    server.start();
  }

  /** Responds with the name of the database user, or with the error. */
  private static void order(HikariDataSource pool, HttpExchange exchange) throws IOException {
    int status = 200;
    String text;
    try (var connection = pool.getConnection();
        var statement = connection.createStatement();
        var rows = statement.executeQuery(ORDER)) {
      rows.next();
      text = rows.getString(1);
    } catch (SQLException error) {
      status = 500;
      text = error.toString();
    }

    var body = text.getBytes(StandardCharsets.UTF_8);
    exchange.sendResponseHeaders(status, body.length);
    try (var out = exchange.getResponseBody()) {
      out.write(body);
    }
  }
}
