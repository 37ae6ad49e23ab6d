// SPDX-License-Identifier: Apache-2.0
//
// Defines the exceptions. A type groups the errors that applications handle alike, and Reason identifies each one.

namespace Strongroom;

/// <summary>Whether a failed write has taken effect, considering all of its attempts.</summary>
public enum Outcome
{
    /// <summary>It has not, and never will.</summary>
    NotApplied,

    /// <summary>It may have, or still may.</summary>
    Unknown,

    /// <summary>It has taken effect once.</summary>
    Applied,
}

/// <summary>The base class of the library's errors. The message never contains a value, a password, or a token.</summary>
public abstract class StrongroomException : Exception
{
    private protected StrongroomException(string message, Exception? cause = null) : base(message, cause) { }

    /// <summary>The server's stable name for the error, such as "SUBJECT_HELD". Empty if the server sent none.</summary>
    public string Reason => Failure?.Reason ?? "";

    /// <summary>The server's details, such as "index" or "pending_id".</summary>
    public IReadOnlyDictionary<string, string> Details => Failure?.Details ?? Failure.NoDetails;

    /// <summary>The server's gRPC status code, or 0 if it sent none.</summary>
    public int GrpcCode => Failure?.GrpcCode ?? 0;

    /// <summary>The node of the last attempt, or null if there was none.</summary>
    public Uri? Endpoint => Failure?.Endpoint;

    /// <summary>Whether the call has taken effect.</summary>
    public virtual Outcome Outcome => Outcome.NotApplied;

    internal Failure? Failure { get; set; }
}

/// <summary>The write may have taken effect, or still may. The inner exception is what ended its retries.</summary>
public sealed class OutcomeUnknownException : StrongroomException
{
    internal OutcomeUnknownException(RequestId requestId, Exception cause)
        : base("the outcome of the write is unknown: " + cause.Message, cause)
    {
        RequestId = requestId;
        Failure = (cause as StrongroomException)?.Failure;
    }

    /// <summary>Pass it as <c>repeat</c> to the same call. That returns the original result, or the write takes effect then.</summary>
    public RequestId RequestId { get; }

    /// <inheritdoc/>
    public override Outcome Outcome => Outcome.Unknown;
}

/// <summary>A write was canceled after it was sent. It may have taken effect, but not after a later write of this client.</summary>
public sealed class WriteCanceledException : OperationCanceledException
{
    internal WriteCanceledException(RequestId requestId, CancellationToken token)
        : base("the write was canceled, and may have taken effect", token) => RequestId = requestId;

    /// <summary>
    /// Pass it as <c>repeat</c> to the same call. That returns the original result, or throws <see cref="ClosedException"/>
    /// if the write had no effect.
    /// </summary>
    public RequestId RequestId { get; }
}

/// <summary>The write took effect once, but its response was not kept.</summary>
public sealed class ResponseLostException : StrongroomException
{
    internal ResponseLostException(string message) : base(message) { }

    /// <inheritdoc/>
    public override Outcome Outcome => Outcome.Applied;
}

/// <summary>The timeout expired. The message describes the last attempt.</summary>
public sealed class StrongroomTimeoutException(string message) : StrongroomException(message);

/// <summary>The index or the blob does not exist.</summary>
public sealed class NotFoundException(string message) : StrongroomException(message);

/// <summary>An argument or the configuration is invalid.</summary>
public sealed class InvalidException(string message) : StrongroomException(message);

/// <summary>The user is unknown, the password is wrong, or the client has no valid identity token.</summary>
public sealed class UnauthenticatedException(string message) : StrongroomException(message);

/// <summary>The user lacks the permission.</summary>
public sealed class DeniedException(string message) : StrongroomException(message);

/// <summary>The revision, the time, or the position of a change feed is no longer in the history.</summary>
public sealed class CompactedException(string message) : StrongroomException(message);

/// <summary>The upload has expired, or has lost a chunk.</summary>
public sealed class ExpiredException(string message) : StrongroomException(message);

/// <summary>Another record has this value in a unique index, which the detail "index" names.</summary>
public sealed class DuplicateException(string message) : StrongroomException(message);

/// <summary>The client does not follow the cluster that has replaced its own, or a takeover has invalidated a feed's position.</summary>
public sealed class ReplacedException(string message) : StrongroomException(message);

/// <summary>A stored value or chunk cannot be decoded.</summary>
public sealed class CorruptException(string message) : StrongroomException(message);

/// <summary>The server rejected the call for another reason, such as a legal hold or a full disk.</summary>
public sealed class RejectedException(string message) : StrongroomException(message);

/// <summary>The application has disposed of the client. From a repeat: the canceled write had no effect.</summary>
public sealed class ClosedException(string message) : StrongroomException(message);

/// <summary>The response is invalid, or is not from a node.</summary>
public sealed class ProtocolException(string message) : StrongroomException(message);
