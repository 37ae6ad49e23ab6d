// SPDX-License-Identifier: Apache-2.0
//
// Chooses the node for each attempt, and detects that the cluster was replaced.
//
// Calls stay with one node until it fails, and then move to the next that has not failed recently. A member that is not
// among the endpoints gets calls only while it responds to probes, because its address may be unreachable from here.
//
// The nodes of any other cluster reject the client's calls. Binding.cs follows a successor. With an unrelated cluster, the
// client's own counts as replaced once such rejections have lasted for three seconds, in which every node was tried and
// none served a call. So one wrong endpoint and an election are not mistaken for it.

namespace Strongroom;

internal sealed class Routing(Uri[] endpoints, Credentials credentials, Binding binding) : IDisposable
{
    private const int DefaultPort = 2379;
    private const int RoutesMax = 64;
    private const long AvoidMs = 3000;
    private const long ConfirmReplacementMs = 3000;
    private const long SuspicionLifetimeMs = 30000; // an idle client has no evidence about the time in between

    private readonly object gate = new();
    private readonly List<Route> routes = [.. endpoints.Select(endpoint => new Route(new Node(endpoint, credentials), isConfigured: true))];
    private int current;
    private (long FirstMs, long LastMs)? suspicion; // the rejections by another cluster since ours last served a call
    private bool isDisposed;

    public List<Node> Nodes
    {
        get
        {
            lock (gate)
            {
                return routes.ConvertAll(route => route.Node);
            }
        }
    }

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

    public Node Choose()
    {
        lock (gate)
        {
            // If all have failed recently, they take turns. A configured endpoint is always usable, so there is a result.
            long nowMs = Environment.TickCount64;
            int found = FindFromCurrent(route => IsUsable(route) && nowMs >= route.AvoidUntilMs);
            current = found >= 0 ? found : FindFromCurrent(IsUsable);
            return routes[current].Node;
        }
    }

    /// <summary>Records the result of an attempt, and returns whether it shows that the cluster was replaced.</summary>
    public bool Record(Node node, Failure? failure)
    {
        bool isForeign = failure?.Reason == "OTHER_CLUSTER";
        if (isForeign)
        {
            RecordProbe(node, failure!.Generation);
        }
        lock (gate)
        {
            long nowMs = Environment.TickCount64;
            if (RouteOf(node) is not { } route)
            {
                return false; // the member was removed during the attempt
            }
            if (!isForeign && failure is null or { Retry: Retry.Never, Reason: not "" })
            {
                route.AvoidUntilMs = 0;
                suspicion = null;
                return false;
            }
            if (binding.IsOwn(failure!.Generation))
            {
                return false; // the attempt has named the predecessor, and the next will succeed at this node
            }
            // Even if any node would do, the next is the better choice: one without a leader may be cut off from the others.
            route.FailedMs = nowMs;
            route.AvoidUntilMs = failure.Retry == Retry.AnyNode ? 0 : nowMs + AvoidMs;
            if (routes[current] == route)
            {
                current = (current + 1) % routes.Count;
            }
            return isForeign && !binding.IsOfSameStore(failure.Generation) && ConfirmsReplacement(nowMs);
        }
    }

    /// <summary>Records the generation that a node has reported. It is empty if the node has not responded.</summary>
    public void RecordProbe(Node node, string generation)
    {
        lock (gate)
        {
            if (RouteOf(node) is not { } route)
            {
                return;
            }
            route.Generation = generation;
            // The others count again, because a successor may have reported while the client's own generation was unknown.
            foreach (Route reporter in routes.Prepend(route))
            {
                if (binding.Observe(reporter.Generation))
                {
                    routes.ForEach(each => each.IsVoter = true); // a promotion changes the roles
                    (current, reporter.AvoidUntilMs, suspicion) = (routes.IndexOf(reporter), 0, null);
                }
            }
        }
    }

    /// <summary>Records a MemberStatusResponse, and returns whether it has a new member.</summary>
    public bool RecordMembers(Message status)
    {
        List<Message> members = status.Children("members");
        List<Message> voters = members.FindAll(member => member.Text("role") == "VOTER");
        (HashSet<Uri> listed, HashSet<Uri> voting) = (AddressesOf(members), AddressesOf(voters));
        // The list of a standby or a node without a leader may be stale, so it can add nodes but not remove them.
        bool isCurrent = status.Text("leader") != "" && voters.Exists(voter => voter.Text("id") == status.Child("header").Text("member_id"));
        lock (gate)
        {
            Route chosen = routes[current];
            foreach (Route gone in routes.FindAll(route => isCurrent && !route.IsConfigured && !listed.Contains(route.Node.Endpoint)))
            {
                routes.Remove(gone);
                gone.Node.Dispose();
            }
            current = Math.Max(routes.IndexOf(chosen), 0);
            int known = routes.Count;
            listed.ExceptWith(routes.Select(route => route.Node.Endpoint));
            routes.AddRange(listed.Take(isDisposed ? 0 : RoutesMax - known).Select(address => new Route(new Node(address, credentials), isConfigured: false)));
            routes.ForEach(route => route.IsVoter = voting.Contains(route.Node.Endpoint) || (route.IsVoter && !isCurrent));
            return routes.Count > known;
        }
    }

    public void Dispose()
    {
        lock (gate)
        {
            isDisposed = true;
            routes.ForEach(route => route.Node.Dispose());
        }
    }

    private bool IsUsable(Route route) => route.IsConfigured || (route.IsVoter && binding.IsOwn(route.Generation));

    private Route? RouteOf(Node node) => routes.Find(route => route.Node == node);

    private int FindFromCurrent(Predicate<Route> matches) => routes.FindIndex(current, matches) is >= 0 and var found ? found : routes.FindIndex(matches);

    // A client with TLS must not be led to a plain address, and one behind `strongroom proxy` has no certificate.
    private HashSet<Uri> AddressesOf(List<Message> members) =>
        [.. members.SelectMany(member => member.Texts("client_urls")).Select(TryParseEndpoint).OfType<Uri>().Where(address => address.Scheme == endpoints[0].Scheme)];

    private bool ConfirmsReplacement(long nowMs)
    {
        long firstMs = suspicion is { } earlier && nowMs - earlier.LastMs < SuspicionLifetimeMs ? earlier.FirstMs : nowMs;
        suspicion = (firstMs, nowMs);
        return nowMs - firstMs >= ConfirmReplacementMs && routes.Where(IsUsable).All(route => route.FailedMs >= firstMs);
    }

    // The error omits the text, which may contain a password.
    private static Uri ParseEndpoint(string text, int index) =>
        TryParseEndpoint(text) ?? throw new InvalidException($"Endpoints: entry {index + 1} must have the form https://host:port");

    private static Uri? TryParseEndpoint(string text) =>
        Uri.TryCreate(text.Contains("://", StringComparison.Ordinal) ? text : "https://" + text, UriKind.Absolute, out Uri? uri) &&
        uri is { Scheme: "https" or "http", UserInfo: "", PathAndQuery: "/", Fragment: "" }
            ? text.TrimEnd('/').EndsWith($":{uri.Port}", StringComparison.Ordinal) ? uri : new UriBuilder(uri) { Port = DefaultPort }.Uri
            : null;

    private sealed class Route(Node node, bool isConfigured)
    {
        public Node Node => node;

        public bool IsConfigured => isConfigured;

        public bool IsVoter { get; set; }

        /// <summary>From the last probe. Empty: that has failed.</summary>
        public string Generation { get; set; } = "";

        public long FailedMs { get; set; }

        public long AvoidUntilMs { get; set; }
    }
}
