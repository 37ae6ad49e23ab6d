// SPDX-License-Identifier: Apache-2.0
//
// Defines the configuration. It is not a record, because the ToString of a record would print the password.

using System.Security.Cryptography.X509Certificates;

namespace Strongroom;

/// <summary>The configuration of a <see cref="StrongroomClient"/>, which copies it.</summary>
public sealed class StrongroomOptions
{
    /// <summary>The nodes, such as "https://n1:2379,https://n2:2379". The client starts with the first, and discovers the other members.</summary>
    public string Endpoints { get; set; } = "";

    /// <summary>Uses only the endpoints, and not the addresses that the members advertise. Set it behind a proxy or a load balancer.</summary>
    public bool OnlyEndpoints { get; set; }

    /// <summary>
    /// Runs in the thread pool each time that the client has followed a promotion, a restore, or a recovery. The new cluster may
    /// lack the last writes, so drop your caches. Calls do not wait for it, and its exceptions are unobserved task exceptions.
    /// </summary>
    public Action<Takeover>? OnTakeover { get; set; }

    /// <summary>Never follows a takeover. Calls throw <see cref="ReplacedException"/> instead.</summary>
    public bool NoFollow { get; set; }

    /// <summary>The path of a PEM file with the cluster's root CA, and any intermediates. Null: the system's CAs.</summary>
    public string? CaFile { get; set; }

    /// <summary>The path of a PEM file with the client's certificate, followed by any intermediates.</summary>
    public string? CertificateFile { get; set; }

    /// <summary>The path of a PEM file with its unencrypted key, in PKCS #8, SEC 1, or PKCS #1.</summary>
    public string? PrivateKeyFile { get; set; }

    /// <summary>A certificate with its key, instead of the two files. Dispose of it only after the client.</summary>
    public X509Certificate2? Certificate { get; set; }

    /// <summary>The user to log in as. Null: the certificate identifies the user.</summary>
    public string? User { get; set; }

    /// <summary>That user's password.</summary>
    public string? Password { get; set; }

    /// <summary>
    /// The path of a file with an identity token, instead of <see cref="User"/>. It is read again before the token expires, and
    /// at least every minute. All of its tokens must be for one account, or a retry could take effect twice.
    /// </summary>
    public string? TokenFile { get; set; }

    /// <summary>
    /// Returns such a token, instead of <see cref="TokenFile"/>. One call runs at a time, in the thread pool. It must end when it
    /// is canceled, which is after 30 seconds. If it throws, the client keeps its last token.
    /// </summary>
    public Func<CancellationToken, Task<string>>? TokenProvider { get; set; }

    /// <summary>The limit for each call, page, or chunk, with its retries. The default is 10 seconds. It may be infinite.</summary>
    public TimeSpan Timeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>How long an attempt may make no progress before the call moves to another node. The default is 2 seconds.</summary>
    public TimeSpan Silence { get; set; } = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Reads STRONGROOM_ENDPOINTS, STRONGROOM_CACERT, STRONGROOM_CERT, STRONGROOM_KEY, STRONGROOM_USER, STRONGROOM_PASSWORD, and
    /// STRONGROOM_TOKEN_FILE.
    /// </summary>
    public static StrongroomOptions FromEnvironment() => new()
    {
        Endpoints = Variable("ENDPOINTS") ?? "",
        CaFile = Variable("CACERT"),
        CertificateFile = Variable("CERT"),
        PrivateKeyFile = Variable("KEY"),
        User = Variable("USER"),
        Password = Variable("USER") is null ? null : Variable("PASSWORD"),
        TokenFile = Variable("TOKEN_FILE"),
    };

    private static string? Variable(string name) =>
        Environment.GetEnvironmentVariable("STRONGROOM_" + name) is { Length: > 0 } value ? value : null;
}
