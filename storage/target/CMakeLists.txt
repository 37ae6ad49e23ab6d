strongroom_library(sr_target
    SOURCES deletion_check.c detached.c file_target.c kinds.c target.c versions.c
        http/http.c http/retry.c http/stall_detector.c http/url.c http/xml.c
        bucket/bucket.c bucket/download.c bucket/json.c bucket/listing.c bucket/parts.c
        bucket/request.c bucket/upload.c
        azure/azure.c azure/list.c azure/object.c azure/protocol.c azure/put.c azure/region.c
        gcs/gcs.c gcs/list.c gcs/object.c gcs/protocol.c gcs/put.c gcs/soft_delete.c
        s3/list.c s3/object.c s3/protocol.c s3/put.c s3/s3.c

        credentials/aws.c credentials/azure.c credentials/azure_parse.c credentials/credentials.c
        credentials/exchange.c credentials/google.c credentials/jwt.c credentials/parse.c
        credentials/token.c
    LINK sr_base PkgConfig::libcurl PkgConfig::expat PkgConfig::openssl)
