// SPDX-License-Identifier: Apache-2.0
//
// Owns the connections to one endpoint.

using System.Net;
using System.Net.Security;

namespace Strongroom;

internal sealed class Node(Uri endpoint, Credentials credentials) : IDisposable
{
    private readonly object gate = new();
    private HttpMessageInvoker? pool;
    private SslClientAuthenticationOptions? poolTls;
    private Task<bool>? probe;
    private int largeTransfers;
    private bool isDisposed;

    public Uri Endpoint => endpoint;

    /// <summary>Whether a large request or response is in transit, behind which any attempt may be waiting.</summary>
    public bool HasLargeTransfers => Volatile.Read(ref largeTransfers) > 0;

    public void CountLargeTransfers(int change) => Interlocked.Add(ref largeTransfers, change);

    /// <summary>Returns the connection pool for the current credentials.</summary>
    public HttpMessageInvoker GetPool()
    {
        lock (gate)
        {
            ObjectDisposedException.ThrowIf(isDisposed, this);
            if (pool is null || poolTls != credentials.Tls)
            {
                pool?.Dispose();
                poolTls = credentials.Tls;
                pool = NewPool(poolTls);
            }
            return pool;
        }
    }

    /// <summary>Makes later attempts reconnect, since a firewall may have dropped the connection. Running ones continue.</summary>
    public void Retire(HttpMessageInvoker? silent)
    {
        lock (gate)
        {
            if (pool == silent)
            {
                pool?.Dispose();
                pool = null;
            }
        }
    }

    /// <summary>Returns whether the node responds on a new connection. Concurrent callers share one probe.</summary>
    public Task<bool> RespondsAsync(TimeSpan timeout)
    {
        lock (gate)
        {
            return probe is { IsCompleted: false } ? probe : probe = Task.Run(() => ProbeAsync(timeout));
        }
    }

    public HttpRequestMessage NewRequest(HttpMethod method, string path) =>
        new(method, new Uri(endpoint, path)) { Version = HttpVersion.Version20, VersionPolicy = HttpVersionPolicy.RequestVersionOrLower };

    public void Dispose()
    {
        lock (gate)
        {
            isDisposed = true;
            pool?.Dispose();
        }
    }

    private async Task<bool> ProbeAsync(TimeSpan timeout)
    {
        using var deadline = new CancellationTokenSource(timeout);
        using var connection = NewPool(credentials.Tls);
        using var request = NewRequest(HttpMethod.Get, "/version");
        try
        {
            using var response = await connection.SendAsync(request, deadline.Token).ConfigureAwait(false);
            return response.IsSuccessStatusCode;
        }
        catch (Exception error) when (error is HttpRequestException or IOException or OperationCanceledException)
        {
            return false;
        }
    }

    // HttpMessageInvoker is the base of HttpClient, without its own timeout and buffering.
    private static HttpMessageInvoker NewPool(SslClientAuthenticationOptions tls) => new(new SocketsHttpHandler
    {
        SslOptions = tls,
        AllowAutoRedirect = false, // a redirect would send the record or the password to another host
        UseProxy = false, // so would HTTP_PROXY, for the endpoint of `strongroom proxy`
        UseCookies = false,
        ConnectTimeout = TimeSpan.FromSeconds(10),
        PooledConnectionLifetime = TimeSpan.FromMinutes(5), // to follow changes in the DNS
        // Calls that are canceled early never retire a pool, so only a ping reveals a dead connection to them.
        KeepAlivePingDelay = TimeSpan.FromSeconds(10),
        KeepAlivePingTimeout = TimeSpan.FromSeconds(30),
        EnableMultipleHttp2Connections = true,
        InitialHttp2StreamWindowSize = 2 << 20, // fits the chunk of a blob
    });
}
