// SPDX-License-Identifier: Apache-2.0
//
// Erases, holds, retains, and exports a subject: the prefix that has one person's records.

using System.Globalization;
using System.Text.Json;

namespace Strongroom;

/// <summary>The progress of an erasure.</summary>
public enum ErasureState
{
    /// <summary>None was requested, it was canceled, or the subject was written again.</summary>
    None,

    /// <summary>It is in its grace period, and can still be canceled.</summary>
    Hidden,

    /// <summary>The records are deleted, but a member or a backup target may still have the key.</summary>
    Destroying,

    /// <summary>The key is destroyed everywhere.</summary>
    Complete,
}

/// <summary>The last erasure of a subject.</summary>
/// <param name="State">Its progress.</param>
/// <param name="Due">When the grace period ends, if the subject is hidden.</param>
/// <param name="Held">Whether a legal hold blocks it.</param>
public sealed record Erasure(ErasureState State, DateTimeOffset? Due, bool Held);

/// <summary>A subject's retain-until date.</summary>
/// <param name="Until">The last day of the retention, in UTC. Null: the subject's period applies.</param>
/// <param name="PendingId">The ID of the action that would shorten the retention, or 0.</param>
public sealed record Retention(DateOnly? Until, ulong PendingId)
{
    /// <summary>Omits the date, which is personal data: it often follows from a date of birth.</summary>
    public override string ToString() => $"Retention {{ PendingId = {PendingId} }}";
}

public sealed partial class StrongroomClient
{
    /// <summary>Hides a subject, such as "person/4711/". After the cluster's grace period, its key is destroyed.</summary>
    /// <param name="reason">The audit log keeps it, so it must not identify the person.</param>
    /// <exception cref="RejectedException">SUBJECT_HELD: it is under a legal hold. The request waits for its release.</exception>
    /// <remarks>If the erasure needs an approval, the request is recorded, and the call fails with the reason ERASURE_PENDING.</remarks>
    public Task<Erasure> EraseAsync(Bytes subject, string reason, RequestId? repeat = null, CancellationToken cancellationToken = default) =>
        WriteAsync("strongroom/erasure/erase", request => request.Bytes("subject", subject).Text("reason", reason),
            response => response.Child("hidden") is { Exists: true } hidden
                ? new Erasure(ErasureState.Hidden, hidden.OptionalTime("due_ms"), Held: false)
                : new Erasure(ErasureState.Destroying, Due: null, Held: false),
            repeat, cancellationToken);

    /// <summary>Makes a hidden subject visible again.</summary>
    public Task CancelErasureAsync(Bytes subject, string reason, RequestId? repeat = null, CancellationToken cancellationToken = default) =>
        WriteAsync("strongroom/erasure/cancel", request => request.Bytes("subject", subject).Text("reason", reason),
            response => response.Revision, repeat, cancellationToken);

    /// <summary>Returns the state of a subject's last erasure.</summary>
    public async Task<Erasure> GetErasureAsync(Bytes subject, CancellationToken cancellationToken = default)
    {
        Message response = await CallAsync("strongroom/erasure/query", request => request.Bytes("subject", subject),
            cancellationToken).ConfigureAwait(false);
        return new Erasure(response.Choice<ErasureState>("state"), response.OptionalTime("due_ms"), response.Flag("held"));
    }

    /// <summary>Places a case's legal hold, which blocks or suspends the erasure of a subject with records, and retains its history.</summary>
    public Task HoldAsync(Bytes subject, string caseName, string reason, RequestId? repeat = null,
        CancellationToken cancellationToken = default) =>
        ChangePolicyAsync("hold", subject, reason, request => request.Text("case_name", caseName), repeat, cancellationToken);

    /// <summary>Requests the release of a case's hold. Returns the ID of the pending action, or 0 if the hold is released.</summary>
    public Task<ulong> ReleaseHoldAsync(Bytes subject, string caseName, string reason, RequestId? repeat = null,
        CancellationToken cancellationToken = default) =>
        ChangePolicyAsync("release-hold", subject, reason, request => request.Text("case_name", caseName), repeat, cancellationToken);

    /// <summary>Retains a subject with records through the day <paramref name="until"/> in UTC, instead of for its period.</summary>
    /// <returns>0 if the date is in effect, or the ID of the pending action if it shortens the retention.</returns>
    public Task<ulong> SetRetentionAsync(Bytes subject, DateOnly until, string reason, RequestId? repeat = null,
        CancellationToken cancellationToken = default) =>
        ChangePolicyAsync("set-retention", subject, reason,
            request => request.Text("retain_until", until.ToString("O", CultureInfo.InvariantCulture)), repeat, cancellationToken);

    /// <summary>Removes a subject's date, so that its period applies again. Returns as <see cref="SetRetentionAsync"/> does.</summary>
    public Task<ulong> RemoveRetentionAsync(Bytes subject, string reason, RequestId? repeat = null,
        CancellationToken cancellationToken = default) =>
        ChangePolicyAsync("set-retention", subject, reason, request => request.Flag("remove", true), repeat, cancellationToken);

    /// <summary>Returns a subject's retain-until date.</summary>
    /// <exception cref="RejectedException">The subject has no records, or is hidden.</exception>
    public async Task<Retention> GetRetentionAsync(Bytes subject, CancellationToken cancellationToken = default)
    {
        Message response = await CallAsync("strongroom/policy/get-retention", request => request.Bytes("subject", subject),
            cancellationToken).ConfigureAwait(false);
        return new Retention(response.Date("retain_until"), response.Id("pending_id"));
    }

    /// <summary>
    /// Yields everything about a subject, as the lines of <c>strongroom export --subject</c>. The last one is a summary: check
    /// its "unreadable", "purge_pending", and "audit". After an exception, discard the output.
    /// </summary>
    /// <param name="accesses">Includes the accesses in the audit log, which needs the permission to read that.</param>
    public IAsyncEnumerable<JsonElement> ExportSubjectAsync(Bytes subject, bool accesses = true, CancellationToken cancellationToken = default) =>
        ReadPagesAsync("strongroom/subject/export", request => request.Bytes("subject", subject).Flag("no_audit", !accesses),
            page => page.Text("lines").Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(ParseExportLine), cancellationToken);

    private static JsonElement ParseExportLine(string line) => Message.Parse(((Bytes)line).Span) is { Exists: true } parsed
        ? parsed.Element
        : throw new ProtocolException("a line of the export is not a JSON object");

    private Task<ulong> ChangePolicyAsync(string method, Bytes subject, string reason, Action<Fields> write, RequestId? repeat,
        CancellationToken token) =>
        WriteAsync("strongroom/policy/" + method, request => write(request.Bytes("subject", subject).Text("reason", reason)),
            response => response.Id("pending_id"), repeat, token);
}
