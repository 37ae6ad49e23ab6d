// SPDX-License-Identifier: Apache-2.0
//
// Defines what StrongroomOptions.OnTakeover receives.

namespace Strongroom;

/// <summary>The move of a client to a cluster that has taken over from its own, by a promotion, a restore, or a recovery.</summary>
/// <param name="PreviousClusterId">The cluster that the client has left, as 16 hexadecimal digits.</param>
/// <param name="ClusterId">The cluster that it uses now, in the same form.</param>
public sealed record Takeover(string PreviousClusterId, string ClusterId);
