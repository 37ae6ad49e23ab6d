strongroom_library(sr_rpc
    SOURCES budget.c call.c connection.c console.c deadlines.c grpc.c http1.c inflate.c loop.c metrics.c proxies.c request.c
        request_headers.c response.c server.c session.c transfer.c web.c
    LINK sr_net sr_proto PkgConfig::libnghttp2 PkgConfig::zlib sr_http_parser)
