// SPDX-License-Identifier: Apache-2.0
package strongroom;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** A request or a response in protobuf's JSON form: bytes are base64, 64-bit integers are strings, and defaults are omitted. */
final class Message {
    private final JsonObject fields;

    Message() {
        this(new JsonObject());
    }

    private Message(JsonObject fields) {
        this.fields = fields;
    }

    static Message parse(String text) {
        return new Message(JsonParser.parseString(text).getAsJsonObject());
    }

    byte[] encode() {
        return fields.toString().getBytes(StandardCharsets.UTF_8);
    }

    Message copy() {
        return new Message(fields.deepCopy());
    }

    Message set(String name, String value) {
        fields.addProperty(name, Bytes.wellFormed(value));
        return this;
    }

    Message set(String name, Bytes value) {
        fields.addProperty(name, Base64.getEncoder().encodeToString(value.data));
        return this;
    }

    Message set(String name, long value) {
        return set(name, Long.toString(value));
    }

    Message set(String name, boolean value) {
        fields.addProperty(name, value);
        return this;
    }

    Message set(String name, Message value) {
        fields.add(name, value.fields);
        return this;
    }

    Message add(String name, Message value) {
        repeated(name).add(value.fields);
        return this;
    }

    Message add(String name, String value) {
        repeated(name).add(Bytes.wellFormed(value));
        return this;
    }

    private JsonArray repeated(String name) {
        return fields.asMap().computeIfAbsent(name, absent -> new JsonArray()).getAsJsonArray();
    }

    boolean has(String name) {
        return fields.has(name);
    }

    String text(String name) {
        return has(name) ? fields.get(name).getAsString() : "";
    }

    Bytes bytes(String name) {
        return new Bytes(Base64.getDecoder().decode(text(name)));
    }

    long number(String name) {
        return has(name) ? Long.parseLong(text(name)) : 0;
    }

    boolean flag(String name) {
        return has(name) && fields.get(name).getAsBoolean();
    }

    Instant time(String name) {
        return Instant.ofEpochMilli(number(name));
    }

    Message message(String name) {
        return has(name) ? new Message(fields.getAsJsonObject(name)) : new Message();
    }

    <T> List<T> list(String name, Function<Message, T> decode) {
        return elements(name)
                .map(element -> decode.apply(new Message(element.getAsJsonObject())))
                .toList();
    }

    List<String> texts(String name) {
        return elements(name).map(JsonElement::getAsString).toList();
    }

    private Stream<JsonElement> elements(String name) {
        return has(name) ? fields.getAsJsonArray(name).asList().stream() : Stream.empty();
    }

    Map<String, String> toMap() {
        return fields.keySet().stream().collect(Collectors.toMap(name -> name, this::text));
    }

    long revision() {
        return message("header").number("revision");
    }

    String clusterId() {
        return message("header").text("cluster_id");
    }
}
