// SPDX-License-Identifier: Apache-2.0
//
// Lets System.Text.Json handle Bytes. Without a converter, it rejects the property Span. ASP.NET examines the result types of
// all routes together, so one route that returned a record would make every route fail.

using System.Text.Json;
using System.Text.Json.Serialization;

namespace Strongroom;

/// <summary>Converts <see cref="Bytes"/> to and from base64. It is public only for the source generator of System.Text.Json.</summary>
public sealed class BytesJsonConverter : JsonConverter<Bytes>
{
    /// <inheritdoc/>
    public override Bytes Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => reader.GetBytesFromBase64();

    /// <inheritdoc/>
    public override void Write(Utf8JsonWriter writer, Bytes value, JsonSerializerOptions options) => writer.WriteBase64StringValue(value.Span);
}
