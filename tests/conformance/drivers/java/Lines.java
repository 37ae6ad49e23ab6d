// SPDX-License-Identifier: Apache-2.0
import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/** The JSON lines of ../../README.md. */
final class Lines {
    private static final Gson GSON =
            new GsonBuilder().serializeNulls().disableHtmlEscaping().create();
    private static final BufferedReader IN =
            new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    private static final PrintStream OUT = new PrintStream(System.out, true, StandardCharsets.UTF_8);

    /** Returns null at the end of the input. */
    static JsonObject read() throws IOException {
        String line = IN.readLine();
        return line == null ? null : JsonParser.parseString(line).getAsJsonObject();
    }

    static void respond(JsonObject operation, String field, Object value) {
        OUT.println(GSON.toJson(Map.of("id", operation.get("id"), field, value)));
    }

    static String text(JsonObject fields, String name) {
        return fields.has(name) ? fields.get(name).getAsString() : "";
    }

    static long number(JsonObject fields, String name) {
        return fields.has(name) ? fields.get(name).getAsLong() : 0;
    }

    static String[] texts(JsonObject fields, String name) {
        return GSON.fromJson(fields.get(name), String[].class);
    }

    static <T> List<T> list(JsonObject fields, String name, Function<JsonObject, T> convert) {
        return fields.getAsJsonArray(name).asList().stream()
                .map(JsonElement::getAsJsonObject)
                .map(convert)
                .toList();
    }
}
