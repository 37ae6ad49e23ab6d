// SPDX-License-Identifier: Apache-2.0
//
// Converts keys and prefixes to the ranges of the API.

namespace Strongroom;

/// <summary>The keys from Start up to, but not including, End. An empty End selects only Start, and a zero byte is no bound.</summary>
internal readonly record struct KeyRange(Bytes Start, Bytes End)
{
    private static readonly Bytes Zero = new byte[1];

    public static KeyRange Of(Bytes key, bool isPrefix)
    {
        if (!isPrefix)
        {
            return new KeyRange(key, default);
        }
        byte[] end = key.Span.TrimEnd((byte)0xff).ToArray();
        if (end.Length == 0)
        {
            return new KeyRange(key.IsEmpty ? Zero : key, Zero);
        }
        end[^1]++;
        return new KeyRange(key, end);
    }

    /// <summary>Returns what is left to list after a key of this range.</summary>
    public KeyRange After(Bytes key, bool descending)
    {
        byte[] next = [.. key.Span, 0];
        if (!descending)
        {
            return this with { Start = next };
        }
        // Nothing precedes the lowest key of all, but as an end it would mean that there is no bound.
        return key == Zero ? new KeyRange(next, next) : this with { End = key };
    }

    public Fields Write(Fields request) => End.IsEmpty ? request.Bytes("key", Start) : request.Bytes("key", Start).Bytes("range_end", End);
}
