// SPDX-License-Identifier: Apache-2.0
import com.google.gson.JsonObject;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;

/** The benchmark's load through pgjdbc (../../README.md). */
public final class PostgresLoad {
    public static void main(String[] args) throws Exception {
        for (JsonObject operation; (operation = Lines.read()) != null; ) {
            Lines.respond(operation, "result", load(operation));
        }
    }

    private static Object load(JsonObject operation) throws Exception {
        Properties settings = new Properties();
        settings.put("sslmode", "verify-ca");
        Map.of("user", "user", "sslrootcert", "ca", "sslcert", "certificate", "sslkey", "private_key_der")
                .forEach((setting, field) -> settings.put(setting, Lines.text(operation, field)));
        String url = "jdbc:postgresql://%s:%s/%s"
                .formatted(
                        Lines.text(operation, "host"),
                        Lines.text(operation, "port"),
                        Lines.text(operation, "database"));
        String sql = Lines.text(operation, "sql").replaceAll("\\$[12]", "?");
        String text = Lines.text(operation, "text");
        List<PreparedStatement> statements = new ArrayList<>();
        while (statements.size() < Lines.number(operation, "in_flight")) {
            statements.add(DriverManager.getConnection(url, settings).prepareStatement(sql));
        }
        Object result = Load.run(operation, (loop, key) -> {
            PreparedStatement statement = statements.get(loop);
            statement.setString(1, key);
            statement.setString(2, text);
            try (ResultSet rows = statement.executeQuery()) {
                rows.next();
                rows.getString(1); // throws if there is no row
            }
        });
        for (PreparedStatement statement : statements) {
            statement.getConnection().close();
        }
        return result;
    }
}
