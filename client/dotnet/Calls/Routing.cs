// SPDX-License-Identifier: Apache-2.0
//
// Chooses the node for each attempt, and detects that the cluster was replaced.
//
// Calls stay with one node until it fails, and then move to the next that has not failed recently.
//
// The client is bound to the first cluster that responds, and the nodes of any other reject its calls. The cluster counts
// as replaced once such rejections have lasted for three seconds, in which every endpoint was tried and none served a
// call. So one wrong endpoint and an election are not mistaken for it.

namespace Strongroom;

internal sealed class Routing(IEnumerable<Node> nodes) : IDisposable
{
    private const int DefaultPort = 2379;
    private const long AvoidMs = 3000;
    private const long ConfirmReplacementMs = 3000;
    private const long SuspicionLifetimeMs = 30000; // an idle client has no evidence about the time in between

    private readonly object gate = new();
    private readonly Route[] routes = nodes.Select(node => new Route(node)).ToArray();
    private int current;
    private (long FirstMs, long LastMs)? suspicion; // the rejections by another cluster since ours last served a call
    private string? clusterId;

    public string? ClusterId => Volatile.Read(ref clusterId);

    public static Uri[] ParseEndpoints(string text)
    {
        Uri[] endpoints = text.Split([',', ' '], StringSplitOptions.RemoveEmptyEntries).Select(ParseEndpoint).ToArray();
        return endpoints.DistinctBy(endpoint => endpoint.Scheme).Count() switch
        {
            0 => throw new InvalidException("Endpoints: none configured (STRONGROOM_ENDPOINTS)"),
            1 => endpoints,
            _ => throw new InvalidException("Endpoints: cannot mix http:// and https://"),
        };
    }

    /// <summary>Only the first call has an effect.</summary>
    public void Bind(string id) => Interlocked.CompareExchange(ref clusterId, id, null);

    public Node Choose()
    {
        lock (gate)
        {
            // If all have failed recently, this ends where it began, and they take turns.
            for (int skipped = 0; skipped < routes.Length && Environment.TickCount64 < routes[current].AvoidUntilMs; skipped++)
            {
                current = (current + 1) % routes.Length;
            }
            return routes[current].Node;
        }
    }

    /// <summary>Records the result of an attempt, and returns whether it shows that the cluster was replaced.</summary>
    public bool Record(Node node, Failure? failure)
    {
        lock (gate)
        {
            long nowMs = Environment.TickCount64;
            Route route = routes.First(candidate => candidate.Node == node);
            bool isForeign = failure?.Reason == "OTHER_CLUSTER";
            if (!isForeign && failure is null or { Retry: Retry.Never, Reason: not "" })
            {
                route.AvoidUntilMs = 0;
                suspicion = null;
                return false;
            }
            // Even if any node would do, the next is the better choice: one without a leader may be cut off from the others.
            route.FailedMs = nowMs;
            route.AvoidUntilMs = failure?.Retry == Retry.AnyNode ? 0 : nowMs + AvoidMs;
            if (routes[current] == route)
            {
                current = (current + 1) % routes.Length;
            }
            return isForeign && ConfirmsReplacement(nowMs);
        }
    }

    public void Dispose() => Array.ForEach(routes, route => route.Node.Dispose());

    private bool ConfirmsReplacement(long nowMs)
    {
        long firstMs = suspicion is { } earlier && nowMs - earlier.LastMs < SuspicionLifetimeMs ? earlier.FirstMs : nowMs;
        suspicion = (firstMs, nowMs);
        return nowMs - firstMs >= ConfirmReplacementMs && routes.All(route => route.FailedMs >= firstMs);
    }

    // The error omits the text, which may contain a password.
    private static Uri ParseEndpoint(string text, int index) =>
        Uri.TryCreate(text.Contains("://", StringComparison.Ordinal) ? text : "https://" + text, UriKind.Absolute, out Uri? uri) &&
        uri is { Scheme: "https" or "http", UserInfo: "", PathAndQuery: "/", Fragment: "" }
            ? text.TrimEnd('/').EndsWith($":{uri.Port}", StringComparison.Ordinal) ? uri : new UriBuilder(uri) { Port = DefaultPort }.Uri
            : throw new InvalidException($"Endpoints: entry {index + 1} must have the form https://host:port");

    private sealed class Route(Node node)
    {
        public Node Node => node;

        public long FailedMs { get; set; }

        public long AvoidUntilMs { get; set; }
    }
}
