// SPDX-License-Identifier: Apache-2.0
//
// Defines request IDs. The cluster treats an ID as new if it has expired or comes from another identity, so each
// remembers its age and its identity (docs/api.md, "Exactly once").

using System.Diagnostics;
using System.Security.Cryptography;

namespace Strongroom;

/// <summary>Identifies one write, so that repeating it has no further effect.</summary>
public sealed class RequestId
{
    // The cluster keeps IDs for ten minutes. The margin covers the time in transit.
    private static readonly TimeSpan Window = TimeSpan.FromMinutes(9);

    private readonly string text = RandomNumberGenerator.GetHexString(32, lowercase: true);
    private readonly long createdTimestamp = Stopwatch.GetTimestamp();
    private readonly DateTime createdUtc = DateTime.UtcNow;

    internal RequestId(string identity) => Identity = identity;

    /// <summary>Whether the write can still be repeated, which is for nine minutes. Later, only a read reveals its outcome.</summary>
    public bool CanRepeat => TimeLeft > TimeSpan.Zero;

    internal string Identity { get; }

    // The monotonic clock stops while the machine is suspended, and the wall clock can jump backward, so both count.
    internal TimeSpan TimeLeft =>
        Window - new TimeSpan(Math.Max(Stopwatch.GetElapsedTime(createdTimestamp).Ticks, (DateTime.UtcNow - createdUtc).Ticks));

    /// <summary>Returns the ID as 32 hexadecimal digits. It is not a secret.</summary>
    public override string ToString() => text;
}
