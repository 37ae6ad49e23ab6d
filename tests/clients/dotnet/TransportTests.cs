// SPDX-License-Identifier: Apache-2.0
//
// Tests the library's use of .NET's HTTP and TLS, and its shared login. It writes certificates to the current directory.

using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using static FakeNode;

internal static class TransportTests
{
    private const string ServerUsage = "1.3.6.1.5.5.7.3.1", ClientUsage = "1.3.6.1.5.5.7.3.2", Secret = "only-for-tests";

    public static async Task ARejectionDoesNotHideALostAttempt()
    {
        foreach (string lost in new[] { Disconnect, Http("200 OK", "{}"), Http("200 OK", "<html>"), "garbage\r\n\r\n" })
        {
            int puts = 0;
            using var node = new FakeNode(_ => ++puts == 1 ? lost : Rejection("NEW"));
            await using var client = Open(node.Url);
            That((await Throws<OutcomeUnknownException>(client.PutAsync("k", "v"))).Reason == "NEW");
        }
    }

    public static async Task AParsedRequestIdKeepsItsAgeAndIdentity()
    {
        int puts = 0;
        using var node = new FakeNode(_ => ++puts == 1 ? Http("400 Bad Request", "") : Ok());
        await using StrongroomClient first = Open(node.Url), second = Open(node.Url), otherUser = Open(node.Url, WithLogin);
        string id = (await Throws<OutcomeUnknownException>(first.PutAsync("k", "v"))).RequestId.ToString();
        await second.PutAsync("k", "v", RequestId.Parse(id));
        await Throws<OutcomeUnknownException>(otherUser.PutAsync("k", "v", RequestId.Parse(id)));
        foreach (int minutes in new[] { -10, 60 })
        {
            var shifted = RequestId.Parse($"{DateTimeOffset.UtcNow.AddMinutes(minutes).ToUnixTimeMilliseconds():x12}{id[12..]}");
            await Throws<OutcomeUnknownException>(second.PutAsync("k", "v", shifted));
        }
        That(node.Count("/put") == 2 && node.Count(id) == 2);
        await Throws<InvalidException>(Task.Run(() => RequestId.Parse(id[1..] + "\n")));
    }

    public static async Task ARepeatThatIsCanceledBeforeItIsSentCancelsTheWrite()
    {
        int puts = 0;
        using var node = new FakeNode(_ => ++puts == 1 ? Http("400 Bad Request", "") : Ok());
        await using var client = Open(node.Url);
        RequestId id = (await Throws<OutcomeUnknownException>(client.PutAsync("k", "older"))).RequestId;
        await Throws<WriteCanceledException>(client.PutAsync("k", "older", id, new CancellationToken(canceled: true)));
        await client.PutAsync("k", "newer");
        That(node.Requests.Skip(1).Select(request => request.Has("Request-Cancel")).SequenceEqual([false, true, false]));
    }

    public static async Task ARedirectIsNotFollowedOrQuoted()
    {
        using var other = new FakeNode(_ => Ok("t"));
        using var node = new FakeNode(request => Http($"307 Moved\r\nLocation: {other.Url}/", request.Body));
        await using var client = Open(node.Url, WithLogin);
        That(!(await Throws<ProtocolException>(client.PutAsync("k", "v"))).ToString().Contains(Secret));
        That(other.Connections.IsEmpty);
    }

    public static async Task AnInvalidOptionIsNotQuoted()
    {
        Action<StrongroomOptions>[] mistakes = [options => options.Endpoints = $"https://app:{Secret}@n1", options => options.CaFile = Secret];
        foreach (var mistake in mistakes)
        {
            That(!(await Throws<InvalidException>(Task.Run(() => Open("n1", mistake)))).ToString().Contains(Secret));
        }
    }

    public static async Task ALargeWriteLeavesAFrozenNodeButNotASlowOne()
    {
        int probes = 0;
        using var frozen = new FakeNode(_ => Never);
        using var slow = new FakeNode(async request =>
        {
            // Each attempt takes three times the silence, however much that has grown.
            int seen = Interlocked.Add(ref probes, request.Has("/version") ? 1 : 0);
            await Until(() => request.Has("/version") || probes >= seen + 3);
            return Ok();
        });
        await using var client = Open($"{frozen.Url},{slow.Url}", options => options.Silence = TimeSpan.FromMilliseconds(100));
        That(await client.PutAsync("k", new byte[100_000]) == 7);
    }

    public static async Task CallsShareALoginThatNoneOfThemCancels()
    {
        var first = new TaskCompletionSource<string>();
        int logins = 0;
        using var node = new FakeNode(async request => request.Has("/authenticate")
            ? Interlocked.Increment(ref logins) == 1 ? await first.Task : Ok("valid")
            : request.Has("Authorization: valid") ? Ok() : Rejection("INVALID_TOKEN"));
        await using var client = Open(node.Url, WithLogin);
        using var cancel = new CancellationTokenSource();
        Task canceled = client.PutAsync("k", "v", cancellationToken: cancel.Token);
        await Until(() => logins == 1);
        Task others = Task.WhenAll(Enumerable.Range(0, 16).Select(_ => client.PutAsync("k", "v")));
        cancel.Cancel();
        var error = await Throws<OperationCanceledException>(canceled);
        That(error is not WriteCanceledException && error.CancellationToken == cancel.Token);
        first.SetResult(Ok("expired"));
        await others;
        That(logins == 2);
    }

    public static async Task AWrongPasswordIsSentOnceAndDisposalEndsALogin()
    {
        using var node = new FakeNode(async request => request.Body.Contains(Secret) ? Rejection("AUTHENTICATION_FAILED") : await Never);
        await using var client = Open(node.Url, WithLogin);
        await Throws<UnauthenticatedException>(client.GetAsync("k"));
        await Throws<UnauthenticatedException>(client.GetAsync("k"));
        That(node.Count("/authenticate") == 1);
        client.SetPassword("another");
        Task waiting = client.PutAsync("k", "v");
        await Until(() => node.Count("/authenticate") == 2);
        await client.DisposeAsync();
        await Throws<ClosedException>(waiting);
    }

    public static async Task AWriteWaitsForACancellationThatWasNotAwaited()
    {
        int puts = 0;
        using var node = new FakeNode(async _ => Interlocked.Increment(ref puts) == 1 ? await Never : Ok());
        await using var client = Open(node.Url);
        using var cancel = new CancellationTokenSource();
        Task older = client.PutAsync("k", "older", cancellationToken: cancel.Token), newer = Never;
        await Until(() => puts == 1);
        cancel.Token.Register(() => newer = client.PutAsync("k", "newer")); // this runs before the library's callback
        cancel.Cancel();
        await newer;
        await Throws<WriteCanceledException>(older);
        That(node.Requests.Skip(1).Select(request => request.Has("Request-Cancel")).SequenceEqual([false, true, false]));
    }

    public static async Task ACancellationOutlastsARejectedLogin()
    {
        int logins = 0;
        using var node = new FakeNode(async request => request.Has("/authenticate")
            ? request.Body.Contains("corrected") ? Ok("new") : Interlocked.Increment(ref logins) == 1 ? Ok("old") : Rejection("AUTHENTICATION_FAILED")
            : request.Has("Authorization: new") ? Ok()
            : request.Has("/put") && !request.Has("Request-Cancel") ? await Never : Rejection("INVALID_TOKEN"));
        await using var client = Open(node.Url, WithLogin);
        using var cancel = new CancellationTokenSource();
        Task older = client.PutAsync("k", "older", cancellationToken: cancel.Token);
        await Until(() => node.Count("/put") > 0);
        cancel.Cancel();
        await Throws<WriteCanceledException>(older);
        await Until(() => logins > 1);
        await Throws<UnauthenticatedException>(client.GetAsync("k"));
        client.SetPassword("corrected");
        await client.PutAsync("k", "newer");
        That(node.Requests.First(request => request.Has("Authorization: new")).Has("Request-Cancel"));
    }

    public static async Task OnlyTheCertificateOfThisNodeIsAccepted()
    {
        X509Certificate2 ca = NewAuthority(), valid = Issue(ca, ServerUsage);
        File.WriteAllText("ca.crt", ca.ExportCertificatePem());
        X509Certificate2[] certificates = [valid,
            Issue(ca, ServerUsage, "127.0.0.2"),
            Issue(ca, ClientUsage),
            Issue(ca, ServerUsage, days: -1),
            Issue(NewAuthority(), ServerUsage)];
        foreach (var certificate in certificates)
        {
            using var node = new FakeNode(_ => Ok(), certificate);
            await using var client = Open(node.Url, options => options.CaFile = "ca.crt");
            Task get = client.GetAsync("k");
            await Until(() => get.IsCompleted || (certificate != valid && node.Connections.Count >= 3));
            That(certificate == valid ? get.IsCompletedSuccessfully : node.Requests.IsEmpty);
        }
    }

    public static async Task ARenewedCertificateIsUsedAndRunningCallsContinue()
    {
        X509Certificate2 ca = NewAuthority();
        File.WriteAllText("ca.crt", ca.ExportCertificatePem());
        string Renew()
        {
            X509Certificate2 certificate = Issue(ca, ClientUsage);
            File.WriteAllText("app.crt", certificate.ExportCertificatePem());
            File.WriteAllText("app.key", certificate.GetECDsaPrivateKey()!.ExportECPrivateKeyPem());
            return certificate.Thumbprint;
        }
        string first = Renew();
        var held = new TaskCompletionSource<string>();
        using var node = new FakeNode(async request => request.Has("/put") ? await held.Task : Ok(), Issue(ca, ServerUsage));
        await using var client = Open(node.Url,
            options => (options.CaFile, options.CertificateFile, options.PrivateKeyFile) = ("ca.crt", "app.crt", "app.key"));
        Task put = client.PutAsync("k", "v");
        await Until(() => node.Count("/put") == 1);
        for (string renewed = Renew(); node.Requests.Last().ClientThumbprint != renewed; await Task.Delay(100))
        {
            await client.GetAsync("k");
        }
        held.SetResult(Ok());
        await put;
        That(node.Requests.Single(request => request.Has("/put")).ClientThumbprint == first);
    }

    private static void WithLogin(StrongroomOptions options) => (options.User, options.Password) = ("app", Secret);

    private static StrongroomClient Open(string endpoints, Action<StrongroomOptions>? configure = null)
    {
        var options = new StrongroomOptions { Endpoints = endpoints, Timeout = Limit, Silence = Limit };
        configure?.Invoke(options);
        return new StrongroomClient(options);
    }

    private static X509Certificate2 NewAuthority()
    {
        var request = new CertificateRequest("CN=ca", ECDsa.Create(ECCurve.NamedCurves.nistP256), HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority());
        return request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-9), DateTimeOffset.UtcNow.AddDays(9));
    }

    private static X509Certificate2 Issue(X509Certificate2 ca, string usage, string address = "127.0.0.1", int days = 1)
    {
        var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=leaf", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Parse(address));
        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid(usage)], critical: false));
        return request.Create(ca, DateTimeOffset.UtcNow.AddDays(-2), DateTimeOffset.UtcNow.AddDays(days), RandomNumberGenerator.GetBytes(8))
            .CopyWithPrivateKey(key);
    }
}
