// SPDX-License-Identifier: Apache-2.0
//
// Defines the type of keys and values, which callers can pass as text or as bytes.

using System.Text;
using System.Text.Json.Serialization;

namespace Strongroom;

/// <summary>A key, a value, or a position. A string converts to it as UTF-8, and an array without a copy.</summary>
/// <remarks>System.Text.Json writes and reads it as base64, like an array of bytes.</remarks>
[JsonConverter(typeof(BytesJsonConverter))]
public readonly struct Bytes : IEquatable<Bytes>
{
    // The default encoding replaces what it cannot convert, so two different strings could name the same record.
    private static readonly UTF8Encoding StrictUtf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    // Ends the result of ToString. Otherwise `record.Key + "/note"` would be one valid key for all records whose keys have the
    // same length. The invisible word joiner distinguishes it from ordinary text.
    private const string PlaceholderEnd = " bytes\u2060)";

    private Bytes(ReadOnlyMemory<byte> memory) => Memory = memory;

    /// <summary>The content.</summary>
    public ReadOnlyMemory<byte> Memory { get; }

    /// <summary>The content.</summary>
    public ReadOnlySpan<byte> Span => Memory.Span;

    /// <summary>The size in bytes.</summary>
    public int Length => Memory.Length;

    /// <summary>Whether the size is 0.</summary>
    public bool IsEmpty => Memory.IsEmpty;

    /// <summary>Returns the content as text.</summary>
    /// <exception cref="FormatException">It is not UTF-8.</exception>
    public string ToText() =>
        System.Text.Unicode.Utf8.IsValid(Span) ? StrictUtf8.GetString(Span) : throw new FormatException("the bytes are not UTF-8");

    /// <summary>Returns a copy of the content.</summary>
    public byte[] ToArray() => Memory.ToArray();

    /// <summary>Returns only the size, so that logging a record does not reveal it. See <see cref="ToText"/>.</summary>
    public override string ToString() => $"({Length}{PlaceholderEnd}";

    /// <summary>Encodes text as UTF-8.</summary>
    /// <exception cref="InvalidException">It has an unpaired surrogate, or contains a result of <see cref="ToString"/>.</exception>
    public static implicit operator Bytes(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        if (text.Contains(PlaceholderEnd, StringComparison.Ordinal))
        {
            throw new InvalidException("a string contains the result of Bytes.ToString(), which is only a size: use ToText()");
        }
        try
        {
            return new Bytes(StrictUtf8.GetBytes(text));
        }
        catch (EncoderFallbackException)
        {
            throw new InvalidException("a string has an unpaired surrogate");
        }
    }

    /// <summary>Refers to an array, which must not change until the call that uses it has finished.</summary>
    public static implicit operator Bytes(byte[] array) => new(array ?? throw new ArgumentNullException(nameof(array)));

    /// <summary>Refers to memory, which must not change until the call that uses it has finished.</summary>
    public static implicit operator Bytes(ReadOnlyMemory<byte> memory) => new(memory);

    /// <summary>Compares the contents.</summary>
    public static bool operator ==(Bytes left, Bytes right) => left.Equals(right);

    /// <summary>Compares the contents.</summary>
    public static bool operator !=(Bytes left, Bytes right) => !left.Equals(right);

    /// <inheritdoc/>
    public bool Equals(Bytes other) => Span.SequenceEqual(other.Span);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => obj is Bytes other && Equals(other);

    /// <inheritdoc/>
    public override int GetHashCode()
    {
        var hash = new HashCode();
        hash.AddBytes(Span);
        return hash.ToHashCode();
    }
}
