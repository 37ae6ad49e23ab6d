// SPDX-License-Identifier: Apache-2.0
//
// Describes a failed attempt. Its outcome and whether to retry come from the server's ErrorInfo, never from the text
// (docs/reference/errors.md).

using System.Collections.ObjectModel;

namespace Strongroom;

internal enum Retry { Never, AnyNode, OtherNode }

internal sealed record Failure(Uri? Endpoint, string Text, Outcome Outcome, Retry Retry)
{
    public static readonly IReadOnlyDictionary<string, string> NoDetails = ReadOnlyDictionary<string, string>.Empty;

    private const int InvalidArgument = 3, NotFound = 5, PermissionDenied = 7, OutOfRange = 11, DataLoss = 15, Unauthenticated = 16;

    public string Reason { get; init; } = "";

    public int GrpcCode { get; init; }

    /// <summary>The outcome also holds for all earlier attempts with this request ID.</summary>
    public bool IsSettled { get; init; }

    public IReadOnlyDictionary<string, string> Details { get; init; } = NoDetails;

    /// <summary>Of the cluster that has rejected a call for another one. Empty: it is unknown.</summary>
    public string Generation => Details.GetValueOrDefault("generation", "");

    public static Failure FromResponse(Uri endpoint, int status, Message body)
    {
        Message info = body.Children("details").Find(detail =>
            detail.Text("@type") == "type.googleapis.com/google.rpc.ErrorInfo" && detail.Text("domain") == "strongroom");
        if (!info.Exists)
        {
            // A proxy may have forwarded the request before it failed. Its page is left out, because it may quote the request.
            return new Failure(endpoint, $"the response with HTTP status {status} is not from Strongroom's API", Outcome.Unknown,
                status is 200 or 408 or 429 or >= 500 ? Retry.OtherNode : Retry.Never);
        }
        Message metadata = info.Child("metadata");
        var outcome = metadata.Text("outcome") switch
        {
            "not_applied" => Outcome.NotApplied,
            "applied" => Outcome.Applied,
            _ => Outcome.Unknown,
        };
        var retry = metadata.Text("retry") switch
        {
            "any_node" => Retry.AnyNode,
            "other_node" => Retry.OtherNode,
            _ => Retry.Never,
        };
        return new Failure(endpoint, body.Text("message"), outcome, retry)
        {
            Reason = info.Text("reason"),
            GrpcCode = (int)body.Number("code"),
            IsSettled = metadata.Text("settled") == "true" || outcome == Outcome.Applied,
            Details = metadata.Names.Except(["outcome", "retry", "settled"]).ToDictionary(name => name, metadata.Text),
        };
    }

    public StrongroomException ToException()
    {
        StrongroomException error = (Reason, GrpcCode) switch
        {
            _ when Outcome == Outcome.Applied => new ResponseLostException(Text),
            ("", _) => new ProtocolException(Text),
            ("INDEX_DUPLICATE", _) => new DuplicateException(Text),
            ("REQUEST_CANCELED", _) => new ClosedException(Text),
            ("OTHER_CLUSTER" or "POSITION_REPLACED", _) => new ReplacedException(Text),
            ("UPLOAD_NOT_FOUND" or "UPLOAD_INCOMPLETE", _) => new ExpiredException(Text),
            ("COMPACTED" or "TIME_COMPACTED" or "SINCE_COMPACTED" or "POSITION_COMPACTED", _) => new CompactedException(Text),
            ("AUTHENTICATION_FAILED" or "USER_EMPTY", _) or (_, Unauthenticated) => new UnauthenticatedException(Text),
            (_, InvalidArgument or OutOfRange) => new InvalidException(Text),
            (_, NotFound) => new NotFoundException(Text),
            (_, PermissionDenied) => new DeniedException(Text),
            (not "CORRUPT", DataLoss) => new CorruptException(Text), // CORRUPT is an alarm, and not about this record
            _ => new RejectedException(Text),
        };
        error.Failure = this;
        return error;
    }
}
