// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.util.Map;

/**
 * Why an attempt or a call has failed: the server's ErrorInfo, or a cause within the client (docs/reference/errors.md).
 * Whether to retry comes from the metadata alone. The reason and the code only select the class of the exception.
 */
record Failure(Kind kind, String message, String reason, int code, Map<String, String> metadata) {
    static final int DEADLINE_EXCEEDED = 4;

    /** The constructor of a subclass of StrongroomException. */
    interface Kind {
        StrongroomException create(Failure failure, Outcome outcome);
    }

    static Failure local(Kind kind, String message) {
        return new Failure(kind, message, "", 0, Map.of());
    }

    /** The attempt got no response from a node. */
    static Failure broken(String message) {
        return new Failure(StrongroomException.Timeout::new, message, "", 0, Map.of("retry", "other_node"));
    }

    static Failure decode(int status, Message body) {
        for (Message info : body.list("details", detail -> detail)) {
            if (info.text("@type").endsWith("/google.rpc.ErrorInfo")
                    && info.text("domain").equals("strongroom")) {
                String reason = info.text("reason");
                int code = (int) body.number("code");
                return new Failure(
                        kindOf(reason, code),
                        body.text("message"),
                        reason,
                        code,
                        info.message("metadata").toMap());
            }
        }
        return unrecognized(status);
    }

    /** A proxy has responded, possibly after it forwarded the request. Its text is omitted, since it may quote that. */
    static Failure unrecognized(int status) {
        String message = "the response, with HTTP status " + status + ", is not from the Strongroom API";
        boolean isTemporary = status == 200 || status == 408 || status == 429 || status >= 500;
        return isTemporary ? broken(message) : local(StrongroomException.Protocol::new, message);
    }

    private static Kind kindOf(String reason, int code) {
        return switch (reason) {
            case "AUTHENTICATION_FAILED", "USER_EMPTY" -> StrongroomException.Unauthenticated::new;
            case "COMPACTED", "TIME_COMPACTED", "SINCE_COMPACTED", "POSITION_COMPACTED" ->
                StrongroomException.Compacted::new;
            case "UPLOAD_NOT_FOUND", "UPLOAD_INCOMPLETE" -> StrongroomException.Expired::new;
            case "REQUEST_CANCELED" -> StrongroomException.Closed::new;
            case "INDEX_DUPLICATE" -> StrongroomException.Duplicate::new;
            case "POSITION_REPLACED" -> StrongroomException.Replaced::new;
            case "RESULT_NOT_STORED" -> StrongroomException.ResponseLost::new;
            case "CORRUPT" -> StrongroomException.Rejected::new; // the cluster's alarm, not this record
            default ->
                switch (code) {
                    case 3, 11 -> StrongroomException.Invalid::new; // INVALID_ARGUMENT, OUT_OF_RANGE
                    case 5 -> StrongroomException.NotFound::new;
                    case 7 -> StrongroomException.Denied::new;
                    case 15 -> StrongroomException.Corrupt::new; // DATA_LOSS
                    case 16 -> StrongroomException.Unauthenticated::new;
                    default -> StrongroomException.Rejected::new;
                };
        };
    }

    boolean has(String name, String value) {
        return value.equals(metadata.get(name));
    }

    boolean isFromServer() {
        return !reason.isEmpty();
    }

    boolean isOtherCluster() {
        return reason.equals("OTHER_CLUSTER");
    }

    StrongroomException notApplied() {
        return kind.create(this, Outcome.NOT_APPLIED);
    }
}
