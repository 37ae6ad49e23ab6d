// SPDX-License-Identifier: Apache-2.0
//
// Defines the client, its views, and its lifetime. Each file in Api adds the calls of one feature.

namespace Strongroom;

/// <summary>
/// A client of one cluster. Each call retries on any node until its timeout, and each write takes effect once. Create one
/// for the process: any number of threads can share it.
/// </summary>
/// <remarks>
/// <para>Calls throw a <see cref="StrongroomException"/>, or <see cref="OperationCanceledException"/> if their token is canceled.
/// A write that throws had no effect, except for <see cref="OutcomeUnknownException"/>, <see cref="WriteCanceledException"/>,
/// and <see cref="ResponseLostException"/>.</para>
/// <para>The parameter <c>repeat</c> of a write takes the request ID from one of the first two, which the same call has thrown.
/// The parameter <c>revision</c> of a read selects the records as they were then; 0 is the newest. With <c>stale</c>, one
/// node serves a read, even without a quorum.</para>
/// </remarks>
public sealed partial class StrongroomClient : IAsyncDisposable, IDisposable
{
    private const int AttributionBytesMax = 255;

    private readonly Session session;
    private readonly bool isView;
    private readonly TimeSpan timeout;
    private readonly (string, string)[] attribution = [];

    /// <summary>Creates a client from <see cref="StrongroomOptions.FromEnvironment"/>.</summary>
    public StrongroomClient() : this(StrongroomOptions.FromEnvironment()) { }

    /// <summary>Creates a client. It reads the credentials now, and connects with the first call.</summary>
    /// <exception cref="InvalidException">An option or a file is invalid.</exception>
    public StrongroomClient(StrongroomOptions options)
    {
        timeout = CheckTimeout(options.Timeout);
        session = new Session(options);
    }

    private StrongroomClient(Session session, TimeSpan timeout, (string, string)[] attribution) =>
        (this.session, this.timeout, this.attribution, isView) = (session, timeout, attribution, true);

    /// <summary>
    /// Returns a view that shares the connections. The audit log names the end user for all of its calls, including later
    /// pages, retries, and cleanup. Each text has at most 255 bytes of UTF-8, without control characters or a space at
    /// either end; otherwise this method or the calls throw <see cref="InvalidException"/>.
    /// </summary>
    /// <param name="user">The end user, in any script.</param>
    /// <param name="purpose">Why the calls are made, such as "direct-care".</param>
    /// <param name="correlationId">Links the audit entries to the application's own logs.</param>
    public StrongroomClient OnBehalfOf(string user, string? purpose = null, string? correlationId = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(user);
        return ViewFor(("Grpc-Metadata-On-Behalf-Of-Bin", EncodeAttribution("On-Behalf-Of", user)), purpose, correlationId);
    }

    /// <summary>
    /// Like <see cref="OnBehalfOf"/>, but the cluster verifies the end user's identity token, and takes the name from it. Each
    /// of the two replaces the other. The token is not renewed: if it is invalid or has expired, calls throw
    /// <see cref="DeniedException"/> with the reason END_USER_REJECTED.
    /// </summary>
    public StrongroomClient WithEndUserToken(string token, string? purpose = null, string? correlationId = null) =>
        ViewFor(("Grpc-Metadata-Strongroom-End-User-Token", TokenSource.Check(token)), purpose, correlationId);

    private StrongroomClient ViewFor((string, string) endUser, string? purpose, string? correlationId)
    {
        (string Name, string? Text)[] fields = [("Purpose", purpose), ("Correlation-Id", correlationId)];
        // In base64, any script survives, and a line break cannot add a header.
        var headers = fields.Where(field => !string.IsNullOrEmpty(field.Text))
            .Select(field => ($"Grpc-Metadata-{field.Name}-Bin", EncodeAttribution(field.Name, field.Text!)));
        return new StrongroomClient(session, timeout, [endUser, .. headers]);
    }

    /// <summary>Returns a view with the same end user, if any, and this correlation ID, such as a W3C traceparent.</summary>
    public StrongroomClient WithCorrelationId(string id)
    {
        ArgumentException.ThrowIfNullOrEmpty(id);
        const string name = "Grpc-Metadata-Correlation-Id-Bin";
        var headers = attribution.Where(header => header.Item1 != name).Append((name, EncodeAttribution("Correlation-Id", id)));
        return new StrongroomClient(session, timeout, headers.ToArray());
    }

    /// <summary>Returns a view with the same end user, and another <see cref="StrongroomOptions.Timeout"/>.</summary>
    public StrongroomClient WithTimeout(TimeSpan timeout) => new(session, CheckTimeout(timeout), attribution);

    /// <summary>Sets the password for later logins of the client and all of its views.</summary>
    public void SetPassword(string password) =>
        (session.Login ?? throw new InvalidException("the client has no User")).SetPassword(password);

    /// <summary>
    /// Fails the running calls, waits up to five seconds for the cluster to confirm canceled writes, and closes the
    /// connections. On a view it does nothing, so a view can be a scoped service.
    /// </summary>
    public ValueTask DisposeAsync() => isView ? ValueTask.CompletedTask : session.DisposeAsync();

    /// <summary>Like <see cref="DisposeAsync"/>, but blocks.</summary>
    public void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();

    // The server has the same limit, but rejects a huge header without an ErrorInfo, which would leave the outcome unknown.
    private static string EncodeAttribution(string name, Bytes text) => text.Length <= AttributionBytesMax
        ? Convert.ToBase64String(text.Span)
        : throw new InvalidException($"{name} must have at most {AttributionBytesMax} bytes");

    private static TimeSpan CheckTimeout(TimeSpan timeout) =>
        timeout == Timeout.InfiniteTimeSpan || timeout.TotalDays is > 0 and <= 24
            ? timeout
            : throw new InvalidException("a timeout must be positive and at most 24 days, or Timeout.InfiniteTimeSpan");

    // For a read, or another call that is harmless to apply twice.
    private Task<Message> CallAsync(string path, Action<Fields> request, CancellationToken token)
    {
        var call = new Call(path, Fields.Encode(request), timeout) { Headers = attribution };
        return Tracing.RunAsync(call, () => session.RunAsync(call, token));
    }

    private async Task<T> WriteAsync<T>(string path, Action<Fields> request, Func<Message, T> decode, RequestId? repeat,
        CancellationToken token)
    {
        var call = new Call(path, Fields.Encode(request), timeout)
        {
            Headers = attribution,
            Id = repeat ?? new RequestId(session.Identity),
            IsOutcomeUnknown = repeat is not null,
        };
        Message response = await Tracing.RunAsync(call, () => session.WriteAsync(call, token)).ConfigureAwait(false);
        try
        {
            return decode(response);
        }
        catch (ProtocolException error) // which would state that the write had no effect
        {
            throw new ResponseLostException("the write took effect, but " + error.Message);
        }
    }
}
