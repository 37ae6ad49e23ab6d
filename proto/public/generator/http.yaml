# SPDX-License-Identifier: Apache-2.0
# The part of the OpenAPI document that the .proto files do not define. openapi.py adds the methods and their types.
openapi: 3.1.0
info:
  title: Strongroom
  version: v1
  license: {name: Apache-2.0, identifier: Apache-2.0}
  description: >-
    The JSON API of Strongroom, which includes that of etcd v3. Any node serves any call. Bytes, including keys, are padded standard
    base64, and 64-bit integers are decimal strings. A response omits the fields that are 0, false, or empty, and the first value of an
    enum. Later versions add fields and values. An unknown path (404), a wrong HTTP method (405), and a request from a web page (403)
    get an error in plain text.
servers:
  - url: https://{node}
    variables:
      node: {default: "127.0.0.1:2379", description: The host and the client port of any node.}
security:
  - Certificate: []
  - Token: []

# The fields without which a request is always rejected, for the calls of applications.
x-required:
  etcdserverpb.RangeRequest: [key]
  etcdserverpb.PutRequest: [key]
  etcdserverpb.DeleteRangeRequest: [key]
  etcdserverpb.Compare: [key]
  etcdserverpb.AuthenticateRequest: [name, password]
  strongroom.v1.BlobUploadRequest: [key]
  strongroom.v1.BlobReadRequest: [key]
  strongroom.v1.HistoryRequest: [key]
  strongroom.v1.FindRequest: [index]
  strongroom.v1.SubjectExportRequest: [subject]
  strongroom.v1.EraseRequest: [subject]
  strongroom.v1.ErasureQueryRequest: [subject]
  strongroom.v1.HoldRequest: [subject, case_name]
  strongroom.v1.PurgeRequest: [key]
  strongroom.v1.SetRetentionRequest: [subject, reason]
  strongroom.v1.GetRetentionRequest: [subject]

paths:
  /v3/blobs/{key}:
    parameters:
      - name: key
        in: path
        required: true
        description: The key, percent-encoded and not in base64. A slash may be encoded or not.
        schema: {type: string, minLength: 1}
      - name: If-Match
        in: header
        description: Requires the blob with this `ETag`, or with `*`, that the record exists.
        schema: {type: string, pattern: '^(\*|"[0-9]{1,19}-[0-9a-f]{64}")$'}
      - $ref: "#/components/parameters/Timeout"
      - $ref: "#/components/parameters/ClusterId"
      - $ref: "#/components/parameters/OnBehalfOf"
      - $ref: "#/components/parameters/OnBehalfOfBin"
      - $ref: "#/components/parameters/Purpose"
      - $ref: "#/components/parameters/PurposeBin"
      - $ref: "#/components/parameters/CorrelationId"
      - $ref: "#/components/parameters/CorrelationIdBin"
      - $ref: "#/components/parameters/Traceparent"
      - $ref: "#/components/parameters/EndUserToken"
    put:
      operationId: blobUpload
      tags: [strongroom.v1.Blob]
      x-audience: application
      summary: Upload a blob
      description: Stores the body as a blob of up to 32 GiB, which appears only when it is complete (docs/blobs.md).
      parameters: &write_parameters
        - $ref: "#/components/parameters/RequestId"
        - name: If-None-Match
          in: header
          description: With `*`, requires that the record does not exist. It excludes `If-Match`.
          schema: {type: string, enum: ["*"]}
      requestBody:
        required: true
        description: The data. Its `Content-Type` can be any, and becomes the media type of the blob.
        content:
          application/octet-stream: &data {schema: {type: string, format: binary}}
      responses: &write_responses
        "200":
          description: The write is committed.
          content:
            application/json: {schema: {$ref: "#/components/schemas/etcdserverpb.PutResponse"}}
        "412":
          description: The condition does not hold.
          content:
            application/json: {schema: {$ref: "#/components/schemas/Error"}}
        default: {$ref: "#/components/responses/Failure"}
    get:
      operationId: blobDownload
      tags: [strongroom.v1.Blob]
      x-audience: application
      summary: Download a blob
      description: Returns the data of one version of a blob. If that fails midway, the body is shorter than `Content-Length`.
      parameters:
        - &revision
          name: revision
          in: query
          description: Reads the blob as of this revision instead of the current one.
          schema: {type: integer, format: int64, minimum: 0}
        - name: Range
          in: header
          description: One range of bytes, such as `bytes=0-1023`.
          schema: {type: string, pattern: "^bytes=[0-9]*-[0-9]*$"}
        - name: If-Range
          in: header
          description: Ignores `Range` unless the blob has this `ETag`.
          schema: {type: string}
      responses:
        "200":
          description: The data, with the media type of its upload.
          headers: &blob_headers
            ETag: &etag
              required: true
              description: The size and the digest of the blob.
              schema: {type: string, pattern: '^"[0-9]+-[0-9a-f]{64}"$'}
            Content-Length: {required: true, schema: {type: integer, format: int64}}
          content: {"*/*": *data}
        "206":
          description: The requested range.
          headers:
            ETag: *etag
            Content-Range: {required: true, schema: {type: string, pattern: "^bytes [0-9]+-[0-9]+/[0-9]+$"}}
          content: {"*/*": *data}
        "412": &other_etag {description: The blob has another `ETag`. There is no body.}
        "416":
          description: The range is outside the blob. There is no body.
          headers:
            Content-Range: {required: true, schema: {type: string, pattern: '^bytes \*/[0-9]+$'}}
        default: {$ref: "#/components/responses/Failure"}
    head:
      operationId: blobDescribe
      tags: [strongroom.v1.Blob]
      x-audience: application
      summary: Describe a blob
      description: Returns only the headers of a download.
      parameters: [*revision]
      responses:
        "200": {description: The blob exists., headers: *blob_headers}
        "412": *other_etag
        default: {description: The call failed. There is no body.}
    delete:
      operationId: blobDelete
      tags: [strongroom.v1.Blob]
      x-audience: application
      summary: Delete a blob
      description: Deletes the record, even if it is not a blob. It fails with 404 if there is none.
      parameters: *write_parameters
      responses: *write_responses

components:
  securitySchemes:
    Certificate:
      type: mutualTLS
      description: A client certificate from the cluster's CA. Without a token, its name is the user.
    Token:
      type: http
      scheme: bearer
      description: The token from `/v3/auth/authenticate`, or an identity token. By default, the connection still needs a certificate.

  parameters:
    Strict:
      name: Grpc-Metadata-Strongroom-Strict
      in: header
      description: >-
        With `true`, rejects unknown fields, bytes that are not padded standard base64, and a compare whose value is not that of its
        target. Always send it.
      schema: &flag {type: string, enum: ["true"]}
    RequestId:
      name: Grpc-Metadata-Strongroom-Request-Id
      in: header
      description: >-
        32 hexadecimal digits, or a UUID. Choose a random one for each write. A retry with the same ID and body within ten minutes has
        no further effect, and returns the original response.
      schema: &id {type: string, pattern: "^([0-9a-fA-F]{32}|[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12})$"}
    RequestCancel:
      name: Grpc-Metadata-Strongroom-Request-Cancel
      in: header
      description: >-
        With `true`, cancels the write with this request ID instead of executing it. If that has taken effect, the call returns its response.
      schema: *flag
    RequestTag:
      name: Grpc-Metadata-Strongroom-Request-Tag
      in: header
      description: Two transactions with one request ID count as the same if they have the same tag, and return records of the same ranges.
      schema: *id
    Timeout:
      name: Grpc-Timeout
      in: header
      description: The time limit of the call, such as `5S` in seconds or `700m` in milliseconds.
      schema: {type: string, pattern: "^[0-9]{1,8}[HMSmun]$"}
    ClusterId:
      name: Grpc-Metadata-Strongroom-Cluster-Id
      in: header
      description: The `cluster_id` of an earlier response. A node of another cluster rejects the call.
      schema: &number {type: string, pattern: "^[0-9]{1,20}$"}
    HasLeader:
      name: Grpc-Metadata-Hasleader
      in: header
      description: With `true`, a node that has no leader fails the call instead of waiting.
      schema: *flag
    OnBehalfOf:
      name: Grpc-Metadata-On-Behalf-Of
      in: header
      description: The ID of the end user, for the audit log and the history. It outlives an erasure.
      schema: &text {type: string, maxLength: 255, pattern: "^[!-~]([ -~]*[!-~])?$"}
    OnBehalfOfBin:
      name: Grpc-Metadata-On-Behalf-Of-Bin
      in: header
      description: The end user as UTF-8 in base64. Send this instead for text that is not ASCII.
      schema: &encoded {type: string, format: byte}
    Purpose:
      name: Grpc-Metadata-Purpose
      in: header
      description: The purpose of the access, for the audit log and the history.
      schema: *text
    PurposeBin:
      name: Grpc-Metadata-Purpose-Bin
      in: header
      description: The purpose as UTF-8 in base64.
      schema: *encoded
    CorrelationId:
      name: Grpc-Metadata-Correlation-Id
      in: header
      description: The application's own ID of the operation, for the audit log.
      schema: *text
    CorrelationIdBin:
      name: Grpc-Metadata-Correlation-Id-Bin
      in: header
      description: The correlation ID as UTF-8 in base64.
      schema: *encoded
    Traceparent:
      name: traceparent
      in: header
      description: The W3C trace context, for the audit log and the slow-call log. An invalid one is ignored.
      schema: {type: string}
    PageBytes:
      name: Grpc-Metadata-Strongroom-Page-Bytes
      in: header
      description: A Range ends before the record that would exceed this size, and sets `more`. It has at least one record.
      schema: *number
    Retained:
      name: Grpc-Metadata-Strongroom-Retained
      in: header
      description: With `true`, a Range can read retained history below the compact revision.
      schema: *flag
    EndUserToken:
      name: Grpc-Metadata-Strongroom-End-User-Token
      in: header
      description: The identity token of the end user, instead of their name. The call fails unless the node can verify it.
      schema: {type: string}

  responses:
    Failure:
      description: >-
        The call failed. The HTTP status follows from `code`, and does not show whether a write took effect. As in etcd, it is 500
        for an overloaded node, and for a client's mistake in a call of Lock or Election, so read the `details`.
      content:
        application/json: {schema: {$ref: "#/components/schemas/Error"}}
    StreamFailure:
      description: The stream failed before its first message. If its headers were rejected, the error is that of any other call.
      content:
        application/json:
          schema:
            oneOf:
              - $ref: "#/components/schemas/StreamError"
              - $ref: "#/components/schemas/Error"

  schemas:
    Error:
      type: object
      description: A failed call (docs/reference/errors.md). After any other response, such as that of a proxy, the outcome is unknown.
      required: [error, code, message, details]
      properties:
        error: {type: string, description: the same as `message`}
        code: &code {type: integer, format: int32, minimum: 1, maximum: 16, description: the gRPC status code}
        message: &message {type: string, description: for people; it can change in any release}
        details: &details {type: array, minItems: 1, items: {$ref: "#/components/schemas/ErrorInfo"}}
    StreamError:
      type: object
      required: [error]
      properties:
        error: {$ref: "#/components/schemas/StreamStatus"}
    StreamStatus:
      type: object
      description: The failure of a stream.
      required: [grpc_code, http_code, message, http_status, details]
      properties:
        grpc_code: *code
        http_code: {type: integer, format: int32}
        message: *message
        http_status: {type: string}
        details: *details
    ErrorInfo:
      type: object
      description: The part of an error that programs read.
      required: ["@type", reason, domain, metadata]
      properties:
        "@type": {type: string, enum: [type.googleapis.com/google.rpc.ErrorInfo]}
        reason: {type: string, pattern: "^[A-Z][A-Z0-9_]*$", description: "the stable name of the cause, such as `INDEX_DUPLICATE`"}
        domain: {type: string, enum: [strongroom]}
        metadata: {$ref: "#/components/schemas/ErrorMetadata"}
    ErrorMetadata:
      type: object
      description: Further keys are details of the reason, such as `index` and `pending_id`.
      required: [outcome, retry]
      additionalProperties: {type: string}
      properties:
        outcome: {type: string, enum: [not_applied, unknown, applied], description: whether this attempt took effect}
        retry: {type: string, enum: [never, any_node, other_node], description: where the same request may succeed}
        settled:
          type: string
          enum: ["true"]
          description: >-
            The outcome also holds for all earlier attempts with this request ID. Without it, a rejection leaves an earlier unknown
            outcome unknown.
