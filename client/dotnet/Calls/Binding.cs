// SPDX-License-Identifier: Apache-2.0
//
// Binds a client to the first cluster that responds, and follows each cluster that takes over from it.
//
// Each call names the client's cluster, and a node of any other rejects it with its generation. That text begins with the
// ID of the store, and ends with that of the cluster. A greater text of the same store is a successor (decision 0420). The
// client moves to it at once, even if the predecessor still serves, since the writes there will be lost. Thread-safe.

using System.Globalization;

namespace Strongroom;

internal sealed class Binding(bool noFollow, Action<Takeover>? onTakeover)
{
    private const int IdDigits = 16;

    private readonly object gate = new();
    private volatile string? clusterId;
    private volatile string generation = "";
    private volatile bool isSuperseded;
    private bool hasResults; // until then, even a client with noFollow moves to a successor

    /// <summary>In decimal. Null: no node has responded yet.</summary>
    public string? ClusterId => clusterId;

    /// <summary>The cluster has a successor, which the client must not follow.</summary>
    public bool IsSuperseded => isSuperseded;

    /// <summary>Only the first call has an effect.</summary>
    public void Bind(string id)
    {
        lock (gate)
        {
            clusterId ??= id;
        }
    }

    /// <summary>Returns whether a result from this cluster still counts, and records one that the application gets.</summary>
    public bool Accept(string id, bool isForApplication)
    {
        lock (gate)
        {
            bool isCurrent = id == clusterId && !isSuperseded;
            hasResults |= isCurrent && isForApplication;
            return isCurrent;
        }
    }

    public bool IsOwn(string reported) => reported != "" && reported == generation;

    public bool IsOfSameStore(string reported) => generation != "" && string.CompareOrdinal(reported, 0, generation, 0, IdDigits) == 0;

    /// <summary>Takes the generation that a node has reported, and returns whether the client has now moved to that cluster.</summary>
    public bool Observe(string reported)
    {
        if (reported.Length < IdDigits || !ulong.TryParse(reported[^IdDigits..], NumberStyles.HexNumber, null, out ulong number))
        {
            return false;
        }
        string id = number.ToString(CultureInfo.InvariantCulture);
        lock (gate)
        {
            if (id == clusterId)
            {
                generation = reported;
            }
            if (!IsOfSameStore(reported) || string.CompareOrdinal(reported, generation) <= 0)
            {
                return false;
            }
            if (noFollow && hasResults)
            {
                isSuperseded = true;
                return false;
            }
            var takeover = new Takeover(generation[^IdDigits..], reported[^IdDigits..]);
            (clusterId, generation) = (id, reported);
            _ = Task.Run(() => onTakeover?.Invoke(takeover));
            return true;
        }
    }
}
