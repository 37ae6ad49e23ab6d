// SPDX-License-Identifier: Apache-2.0
//
// Reads and writes protobuf's JSON form: bytes are base64, 64-bit integers are strings, and defaults are omitted.
// Numbers never use the current culture, whose minus sign may differ.

using System.Buffers;
using System.Globalization;
using System.Text.Json;

namespace Strongroom;

/// <summary>Writes the fields of a request. It writes default values too, because those select the member of a oneof.</summary>
internal readonly struct Fields(Utf8JsonWriter writer)
{
    public static byte[] Encode(Action<Fields> write)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(buffer))
        {
            new Fields(json).WriteObject(write);
        }
        return buffer.WrittenSpan.ToArray();
    }

    public Fields Bytes(string name, Bytes value)
    {
        writer.WriteBase64String(name, value.Span);
        return this;
    }

    // The text passes through Bytes, which rejects an unpaired surrogate. The writer would replace it.
    public Fields Text(string name, Bytes value)
    {
        writer.WriteString(name, value.Span);
        return this;
    }

    public Fields Number(string name, long value) => Text(name, value.ToString(CultureInfo.InvariantCulture));

    public Fields Flag(string name, bool value)
    {
        writer.WriteBoolean(name, value);
        return this;
    }

    public Fields Child(string name, Action<Fields> write)
    {
        writer.WritePropertyName(name);
        WriteObject(write);
        return this;
    }

    public Fields Children(string name, IEnumerable<Action<Fields>> items)
    {
        writer.WriteStartArray(name);
        foreach (var write in items)
        {
            WriteObject(write);
        }
        writer.WriteEndArray();
        return this;
    }

    public Fields Texts(string name, IEnumerable<string> items)
    {
        writer.WriteStartArray(name);
        foreach (Bytes item in items)
        {
            writer.WriteStringValue(item.Span);
        }
        writer.WriteEndArray();
        return this;
    }

    private void WriteObject(Action<Fields> write)
    {
        writer.WriteStartObject();
        write(this);
        writer.WriteEndObject();
    }
}

/// <summary>A message of a response. A missing field has its default value, and a malformed one throws ProtocolException.</summary>
internal readonly struct Message(JsonElement element)
{
    /// <summary>Returns a message that does not exist if the text is not a JSON object.</summary>
    public static Message Parse(ReadOnlySpan<byte> json)
    {
        try
        {
            var reader = new Utf8JsonReader(json);
            return new Message(JsonElement.ParseValue(ref reader));
        }
        catch (JsonException)
        {
            return default;
        }
    }

    public bool Exists => element.ValueKind == JsonValueKind.Object;

    public JsonElement Element => element;

    public long Revision => Child("header").Number("revision");

    public string ClusterId => Child("header").Text("cluster_id");

    public IEnumerable<string> Names => Exists ? element.EnumerateObject().Select(property => property.Name) : [];

    public Message Child(string name) => Read(name, value => new Message(value));

    public List<Message> Children(string name) =>
        Read(name, value => value.EnumerateArray().Select(item => new Message(item)).ToList()) ?? [];

    public List<string> Texts(string name) => Read(name, value => value.EnumerateArray().Select(item => item.ToString()).ToList()) ?? [];

    public string Text(string name) => Read(name, value => value.GetString()) ?? "";

    public Bytes Bytes(string name) => Read<Bytes>(name, value => value.GetBytesFromBase64());

    public bool Flag(string name) => Read(name, value => value.GetBoolean());

    public long Number(string name) => Read(name, value => long.Parse(value.ToString(), CultureInfo.InvariantCulture));

    public ulong Id(string name) => Read(name, value => ulong.Parse(value.ToString(), CultureInfo.InvariantCulture));

    public DateTimeOffset Time(string name) => DateTimeOffset.FromUnixTimeMilliseconds(Number(name));

    public DateTimeOffset? OptionalTime(string name) => Number(name) == 0 ? null : Time(name);

    public DateOnly? Date(string name) =>
        Read<DateOnly?>(name, value => DateOnly.ParseExact(value.ToString(), "O", CultureInfo.InvariantCulture));

    /// <summary>Rejects an unknown value. For example, a consumer that skipped a change might keep records that it must delete.</summary>
    public T Choice<T>(string name) where T : struct, Enum
    {
        T choice = Read(name, value => Enum.Parse<T>(value.ToString(), ignoreCase: true));
        return Enum.IsDefined(choice) ? choice : throw new ProtocolException($"the response has an unknown {name}");
    }

    private T? Read<T>(string name, Func<JsonElement, T> convert)
    {
        try
        {
            return Exists && element.TryGetProperty(name, out var value) ? convert(value) : default;
        }
        catch (Exception error) when (error is InvalidOperationException or FormatException or OverflowException or ArgumentException)
        {
            throw new ProtocolException($"the response has an invalid {name}"); // without the cause, which may quote a value
        }
    }
}
