strongroom_library(sr_rpc
    SOURCES acceptor.c budget.c budget_calls.c call.c connection.c deadlines.c grpc.c inflate.c loop.c metrics.c protocol.c request.c request_headers.c
        response.c server.c session.c stream_request.c stream_response.c web_request.c
        web_response.c http1.c http1_request.c
    LINK sr_net sr_proto PkgConfig::libnghttp2 PkgConfig::zlib ${HTTP_PARSER})
