// SPDX-License-Identifier: Apache-2.0
//
// Defines request IDs. The cluster treats an ID as new if it has expired or comes from another identity, so each
// contains its time and its identity (docs/api.md, "Exactly once"). Another process can then check them too:
//
//    12 hexadecimal digits of the time in ms, 4 of a hash of the identity, and 16 random ones
//
// If the write must stay with one cluster, a hash of that cluster's ID replaces the first 8 random digits.

using System.Diagnostics;
using System.Security.Cryptography;
using System.Text;

namespace Strongroom;

/// <summary>Identifies one write, so that repeating it has no further effect.</summary>
public sealed class RequestId
{
    private const int TimeDigits = 12, IdentityDigits = 4, RandomDigits = 16, ClusterDigits = 8;

    // The cluster keeps IDs for ten minutes. The margin covers the time in transit, and clock skew.
    private const long WindowMs = 9 * 60_000, ClockAheadMs = 60_000;

    private readonly string text;
    private readonly long startTimestamp = Stopwatch.GetTimestamp();
    private readonly long startMs = NowMs;
    private readonly long leftAtStartMs = WindowMs;

    internal RequestId(string identity, string? clusterId = null)
    {
        string cluster = clusterId is null ? "" : Hash(clusterId, ClusterDigits);
        text = $"{startMs:x12}{identity}{cluster}{RandomNumberGenerator.GetHexString(RandomDigits - cluster.Length, lowercase: true)}";
    }

    private RequestId(string text, long createdMs)
    {
        long ageMs = startMs - createdMs;
        this.text = text;
        leftAtStartMs = ageMs < -ClockAheadMs ? 0 : WindowMs - Math.Max(ageMs, 0);
    }

    /// <summary>Whether the write can still be repeated, which is for nine minutes. Later, only a read reveals its outcome.</summary>
    public bool CanRepeat => TimeLeft > TimeSpan.Zero;

    internal string Identity => text.Substring(TimeDigits, IdentityDigits);

    // The monotonic clock stops while the machine is suspended, and the wall clock can jump backward, so both count.
    internal TimeSpan TimeLeft =>
        TimeSpan.FromMilliseconds(leftAtStartMs - Math.Max(Stopwatch.GetElapsedTime(startTimestamp).TotalMilliseconds, NowMs - startMs));

    private static long NowMs => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();

    /// <summary>
    /// Reads the result of <see cref="ToString"/>, so that another process can repeat the write. That process needs this library,
    /// the same certificate names and user, and a clock that agrees within a minute.
    /// </summary>
    /// <exception cref="InvalidException">The text is not a request ID.</exception>
    public static RequestId Parse(string text) =>
        text is { Length: TimeDigits + IdentityDigits + RandomDigits } && text.All(char.IsAsciiHexDigitLower)
            ? new RequestId(text, Convert.ToInt64(text[..TimeDigits], 16))
            : throw new InvalidException("the text is not a request ID");

    /// <summary>Returns the ID as 32 hexadecimal digits. It is not a secret.</summary>
    public override string ToString() => text;

    internal bool IsForCluster(string clusterId) => text.Substring(TimeDigits + IdentityDigits, ClusterDigits) == Hash(clusterId, ClusterDigits);

    internal static string HashIdentity(string identity) => Hash(identity, IdentityDigits);

    private static string Hash(string input, int digits) =>
        Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(input)))[..digits].ToLowerInvariant();
}
