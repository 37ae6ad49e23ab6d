strongroom_library(sr_net
    SOURCES address.c blocking.c certificates.c descriptors.c handshakes.c
        listener.c loop_heartbeat.c proxy/proxy_header.c proxy/stream_proxy.c stream.c
        stream_read.c stream_tls.c stream_write.c tls.c tls_bundle.c tls_clients.c tls_describe.c
        tls_expiry.c tls_faults.c tls_files.c tls_heap.c tls_identity.c tls_peer.c tls_revocation.c tls_revoked.c
        tls_signature.c wake.c
    LINK sr_base sr_proto sr_proto_generated PkgConfig::libuv PkgConfig::openssl)
