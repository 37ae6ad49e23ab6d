// SPDX-License-Identifier: Apache-2.0
//
// Builds the TLS settings from PEM files, and reads the files again so that a renewed certificate needs no restart.
//
// There is no validation callback. The private CA is passed as a chain policy, so the platform still verifies the host
// name, the validity period, and the key usage.

using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Strongroom;

internal sealed class Credentials : IDisposable
{
    private const string ServerAuthenticationOid = "1.3.6.1.5.5.7.3.1";
    private const string SubjectAlternativeNameOid = "2.5.29.17";
    private static readonly TimeSpan ReloadInterval = TimeSpan.FromSeconds(5);

    private readonly string? caFile, certificateFile, keyFile;
    private readonly X509Certificate2? given;
    private readonly Timer reloads;
    private volatile Snapshot current;

    public Credentials(StrongroomOptions options)
    {
        (caFile, certificateFile, keyFile, given) = (options.CaFile, options.CertificateFile, options.PrivateKeyFile, options.Certificate);
        if (string.IsNullOrEmpty(certificateFile) != string.IsNullOrEmpty(keyFile))
        {
            throw new InvalidException("CertificateFile and PrivateKeyFile must be set together");
        }
        if (given is not null && (!given.HasPrivateKey || !string.IsNullOrEmpty(certificateFile)))
        {
            throw new InvalidException("Certificate needs a private key, and excludes CertificateFile");
        }
        current = Load(previous: null);
        reloads = new Timer(_ => Reload(), null, ReloadInterval, ReloadInterval);
    }

    /// <summary>The same object until the files change.</summary>
    public SslClientAuthenticationOptions Tls => current.Tls;

    public bool HasCertificate => current.Certificate is not null;

    /// <summary>The names in the certificate, which never change.</summary>
    public string Identity => IdentityOf(current.Certificate);

    public void Dispose()
    {
        reloads.Dispose();
        if (given is null)
        {
            current.Certificate?.Dispose(); // on Windows, this deletes the imported key
        }
    }

    private void Reload()
    {
        try
        {
            // Under another identity, the cluster would not recognize the retry of a write, and would apply it again.
            // A handshake may still be using the previous certificate, so that is left to its finalizer.
            Snapshot next = Load(current);
            current = IdentityOf(next.Certificate) == Identity ? next : current;
        }
        catch (Exception error) when (error is InvalidException or CryptographicException or ObjectDisposedException)
        {
            // The files are inconsistent while they are being replaced, so the previous settings stay in use.
        }
    }

    private Snapshot Load(Snapshot? previous)
    {
        string? ca = Read("CaFile", caFile), chain = Read("CertificateFile", certificateFile);
        if (previous is not null && previous.CaPem == ca && previous.ChainPem == chain)
        {
            return previous;
        }
        // A resumed session would skip the verification, and keep the previous certificate.
        var tls = new SslClientAuthenticationOptions { AllowTlsResume = false, AllowRenegotiation = false };
        X509Certificate2Collection authorities = Parse("CaFile", ca), intermediates = Parse("CertificateFile", chain);
        tls.CertificateChainPolicy = ca is null ? null : TrustOnly(authorities);
        X509Certificate2? certificate = chain is null ? given : ImportWithKey(chain);
        if (certificate is not null)
        {
            intermediates.AddRange(authorities);
            tls.ClientCertificateContext = SslStreamCertificateContext.Create(certificate, intermediates, offline: true);
        }
        return new Snapshot(ca, chain, certificate, tls);
    }

    private static X509ChainPolicy TrustOnly(X509Certificate2Collection authorities)
    {
        var policy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck, // the cluster's CA publishes no revocation list
            DisableCertificateDownloads = true,
        };
        policy.CustomTrustStore.AddRange(authorities);
        policy.ApplicationPolicy.Add(new Oid(ServerAuthenticationOid)); // the same CA signs the clients' certificates
        return policy;
    }

    // A key from PEM exists only in this process, where the TLS of Windows cannot use it. An import from PKCS #12 puts it
    // in the platform's key store. All platforms take this path, so that the tests cover it.
    private X509Certificate2 ImportWithKey(string chain)
    {
        byte[] bundle = [];
        try
        {
            using var ephemeral = X509Certificate2.CreateFromPem(chain, Read("PrivateKeyFile", keyFile));
            string password = RandomNumberGenerator.GetHexString(32);
            bundle = ephemeral.Export(X509ContentType.Pkcs12, password);
            return new X509Certificate2(bundle, password);
        }
        catch (Exception error) when (error is CryptographicException or ArgumentException)
        {
            throw new InvalidException($"PrivateKeyFile: cannot use it as the certificate's key: {error.Message}");
        }
        finally
        {
            CryptographicOperations.ZeroMemory(bundle);
        }
    }

    private static X509Certificate2Collection Parse(string option, string? pem)
    {
        var certificates = new X509Certificate2Collection();
        try
        {
            certificates.ImportFromPem(pem);
        }
        catch (CryptographicException)
        {
            certificates.Clear();
        }
        return pem is null || certificates.Count > 0 ? certificates : throw new InvalidException($"{option}: not a certificate in PEM");
    }

    private static string? Read(string option, string? path)
    {
        try
        {
            return string.IsNullOrEmpty(path) ? null : File.ReadAllText(path);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or ArgumentException)
        {
            // The cause quotes the path, and a common mistake is to pass the key itself.
            throw new InvalidException($"{option}: not the path of a readable file ({error.GetType().Name})");
        }
    }

    // A SPIFFE certificate may have an empty subject, and differ only in its URI.
    private static string IdentityOf(X509Certificate2? certificate) =>
        $"{certificate?.Subject}\n{Convert.ToHexString(certificate?.Extensions[SubjectAlternativeNameOid]?.RawData ?? [])}";

    private sealed record Snapshot(string? CaPem, string? ChainPem, X509Certificate2? Certificate, SslClientAuthenticationOptions Tls);
}
