// SPDX-License-Identifier: Apache-2.0
//
// A scripted HTTP/1.1 server, for what a real node never does. It serves the member list and the probes by itself.

using System.Collections.Concurrent;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using System.Text;

internal sealed record Request(string Head, string Body, string? ClientThumbprint)
{
    public bool Has(string text) => Head.Contains(text);
}

internal sealed class FakeNode : IDisposable
{
    public const string Disconnect = "";
    public static readonly Task<string> Never = new TaskCompletionSource<string>().Task;

    private readonly TcpListener listener = new(IPAddress.Loopback, 0);
    private readonly Func<Request, Task<string>> respond;
    private readonly X509Certificate2? certificate;

    public FakeNode(Func<Request, string> respond, X509Certificate2? certificate = null)
        : this(request => Task.FromResult(respond(request)), certificate) { }

    public FakeNode(Func<Request, Task<string>> respond, X509Certificate2? certificate = null)
    {
        (this.respond, this.certificate) = (respond, certificate);
        listener.Start();
        _ = AcceptAsync();
    }

    public ConcurrentQueue<Request> Requests { get; } = [];

    public ConcurrentQueue<Task> Connections { get; } = [];

    public string Url => $"{(certificate is null ? "http" : "https")}://{listener.LocalEndpoint}";

    public static string Http(string status, string body) => $"HTTP/1.1 {status}\r\nContent-Length: {body.Length}\r\n\r\n{body}";

    public static string Ok(string token = "") => Http("200 OK", $$"""{"header": {"cluster_id": "1", "revision": "7"}, "token": "{{token}}"}""");

    public static string Rejection(string reason) => Http("400 Bad Request", $$"""
        {"code": 9, "message": "rejected", "details": [{"@type": "type.googleapis.com/google.rpc.ErrorInfo",
         "metadata": {"outcome": "not_applied", "retry": "never"}, "domain": "strongroom", "reason": "{{reason}}"}]}
        """);

    public int Count(string text) => Requests.Count(request => request.Has(text));

    public void Dispose() => listener.Stop();

    private async Task AcceptAsync()
    {
        while (true)
        {
            Connections.Enqueue(ServeAsync(await listener.AcceptSocketAsync()));
        }
    }

    private async Task ServeAsync(Socket socket)
    {
        await using var plain = new NetworkStream(socket, ownsSocket: true);
        await using var tls = certificate is null ? null : new SslStream(plain, false, (_, _, _, _) => true);
        await (tls?.AuthenticateAsServerAsync(certificate!, clientCertificateRequired: true, false) ?? Task.CompletedTask);
        var reader = new StreamReader((Stream?)tls ?? plain, Encoding.Latin1);
        while (await reader.ReadLineAsync() is { } head)
        {
            char[] body = [];
            while (await reader.ReadLineAsync() is { Length: > 0 } line)
            {
                head += "\n" + line;
                body = line.Split(": ") is ["Content-Length", var size] ? new char[int.Parse(size)] : body;
            }
            if (body.Length > 0)
            {
                await reader.ReadBlockAsync(body);
            }
            var request = new Request(head, new string(body), tls?.RemoteCertificate?.GetCertHashString());
            bool isProbe = request.Has("/member-status");
            if (!isProbe) // probes come at any time, so tests could not count the requests
            {
                Requests.Enqueue(request);
            }
            string response = isProbe || request.Has("/member/list") ? Ok() : await respond(request);
            if (response == Disconnect)
            {
                return;
            }
            await reader.BaseStream.WriteAsync(Encoding.Latin1.GetBytes(response));
        }
    }
}
