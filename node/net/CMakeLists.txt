strongroom_library(sr_net
    SOURCES address.c certificates.c descriptors.c guests.c listener.c tls.c tls_files.c tls_ends.c
        tls_peer.c blocking.c stream.c stream_read.c
        stream_tls.c stream_write.c
    LINK sr_base PkgConfig::libuv PkgConfig::openssl)
