#!/usr/bin/env bash
# libmicrohttpd 0.9.75 (Debian 12): if MHD_start_daemon fails, it may or may not have closed the socket passed in
# MHD_OPTION_LISTEN_SOCKET.
#
# If it rejects the TLS settings while it parses its options, the socket stays open. If it rejects the certificate
# later, the socket is closed. Both cases return NULL. A caller that closes the socket may close a descriptor that
# another thread has reused, and one that does not may leak it. A retry may find the socket closed. Pass a duplicate
# and keep the original.
#
# Seen:
#   priorities refused: open
#   certificate refused: closed
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
apt-get -qq download libmicrohttpd-dev=0.9.75-6 libmicrohttpd12=0.9.75-6
for package in *.deb; do dpkg -x "$package" root; done
lib=$(dirname "$(find root -name libmicrohttpd.so)")
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost -days 2 \
    -keyout key.pem -out certificate.pem 2>/dev/null

cat >start.c <<'END'
#include <fcntl.h>
#include <microhttpd.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

static enum MHD_Result on_request(void *arg, struct MHD_Connection *connection, const char *url,
                                  const char *method, const char *version, const char *data,
                                  size_t *size, void **state)
{
    (void)arg, (void)connection, (void)url, (void)method, (void)version, (void)data, (void)size;
    (void)state;
    return MHD_NO;
}

static void start(const char *what, char *certificate, char *key, char *priorities)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (fd < 0 || bind(fd, (struct sockaddr *)&address, sizeof(address)) != 0 || listen(fd, 8) != 0) {
        printf("no socket\n");
        return;
    }
    struct MHD_Daemon *daemon = MHD_start_daemon(
        MHD_USE_AUTO_INTERNAL_THREAD | MHD_USE_TLS, 0, NULL, NULL, on_request, NULL,
        MHD_OPTION_LISTEN_SOCKET, fd, MHD_OPTION_HTTPS_MEM_CERT, certificate,
        MHD_OPTION_HTTPS_MEM_KEY, key, MHD_OPTION_HTTPS_PRIORITIES, priorities, MHD_OPTION_END);
    printf("%s: %s\n", what, daemon != NULL ? "it starts" : fcntl(fd, F_GETFD) >= 0 ? "open" : "closed");
}

static char *read_file(const char *path, char *text, size_t size)
{
    FILE *file = fopen(path, "r");
    text[file == NULL ? 0 : fread(text, 1, size - 1, file)] = 0;
    return text;
}

int main(void)
{
    static char certificate[8192], key[8192];
    read_file("certificate.pem", certificate, sizeof(certificate));
    read_file("key.pem", key, sizeof(key));
    start("priorities refused", certificate, key, "NO-SUCH-PRIORITY");
    start("certificate refused", key, key, "NORMAL");
    return 0;
}
END
cc -Iroot/usr/include start.c -o start -L"$lib" -lmicrohttpd -Wl,-rpath,"$PWD/$lib"
seen=$(./start 2>/dev/null)
echo "$seen"
[ "$seen" = 'priorities refused: open
certificate refused: closed' ]
