/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes the files of a new cluster, for `strongroom cluster init`, and of a node that joins it.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <jansson.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/secret.h"
#include "base/tree.h"
#include "cli/cluster/init_files.h"
#include "cli/cluster/kubernetes.h"
#include "cli/encryption/certificate.h"
#include "cli/encryption/issued.h"
#include "cli/encryption/keygen.h"
#include "cli/encryption/public_key.h"
#include "cli/util/newfile.h"
#include "node/config/config.h"
#include "storage/encryption/archive_key.h"
#include "storage/target/credentials/credentials.h"

#define ETC          "/etc/strongroom/"
#define DROP_INS     "/etc/systemd/system/strongroom.service.d"
#define OPTIONS_FILE ISSUED_OPTIONS_FILE
#define POLICY       "operator/policy.yaml"

struct path {
    char text[128];
};

struct ca {
    const char *certificate;
    char key[PATH_MAX];
    bool is_elsewhere; /* it gets signing requests, and its key is not used */
};

static const char installer[] =
    "#!/bin/sh\n"
    "# usage: sh install.sh NODE [--bootstrap | --no-start]\n"
    "# Run it as root, beside the package and the directory NODE.\n"
    "# --bootstrap permits the node to form a new, empty cluster.\n"
    "set -eu\n"
    "case $#:${2-} in 1: | 2:--bootstrap | 2:--no-start) ;; *) sed -n 2p \"$0\" >&2; exit 2 ;; "
    "esac\n"
    "test -f \"$1/master.key\" || { echo \"$1/master.key is missing\" >&2; exit 1; }\n"
    "test -f \"$1/tls/node.crt\" || { echo \"$1/tls/node.crt is missing\" >&2; exit 1; }\n"
    "test ! -e " ETC "master.key || { echo 'this machine has a master key' >&2; exit 1; }\n"
    "test -x /usr/local/sbin/strongroomd || { # unless the tarball is installed\n"
    "    apt-get update\n"
    "    apt-get install -y ./strongroom_*.deb\n"
    "}\n"
    "target=$(sed -n 's|^ *[a-z_]*url: \"*file://\\(/[^\"]*\\).*|\\1|p' \"$1/policy.yaml\" | sed "
    "'s/%/%%/g')\n"
    "test -z \"$target\" || { # the unit makes other directories read-only\n"
    "    mkdir -p " DROP_INS "\n"
    "    { echo '[Service]'; echo \"$target\" | sed 's/.*/ReadWritePaths=\"-&\"/'; } >" DROP_INS
    "/backup.conf\n"
    "}\n"
    "chown -R root:strongroom \"$1\"\n"
    "chmod -R u=rwX,g=rX,o= \"$1\"\n"
    "cp -a --backup=numbered \"$1/.\" " ETC "\n"
    "sync -f " ETC "\n"
    "rm -r \"$1\"\n"
    "test \"${2-}\" != --bootstrap ||\n"
    "    runuser -u strongroom -- strongroom node permit-bootstrap --config " ETC
    "strongroom.yaml ||\n"
    "    { echo 'the node is installed, but neither enabled nor started' >&2; exit 1; }\n"
    "runuser -u strongroom -- strongroomd --config " ETC "strongroom.yaml --check ||\n"
    "    { echo 'fix that, then run: systemctl enable --now strongroom' >&2; exit 1; }\n"
    "test \"${2-}\" != --no-start || exec systemctl enable strongroom\n"
    "systemctl enable --now --no-block strongroom\n";

static struct path join(const char *stem, const char *rest)
{
    struct path path;
    snprintf(path.text, sizeof(path.text), "%.80s%.40s", stem, rest);
    return path;
}

/* Returns whether @result, from a system call on @path, is 0. Otherwise sets @err. */
static bool succeeded(int result, const char *path, struct sr_err *err)
{
    return result == 0 || sr_err_errno(err, SR_IO, errno, "%s", path) == SR_OK;
}

/* Creates @stem.key, and @stem.crt or @stem.csr. @ca is NULL to create a CA. */
static bool certify(const char *stem, struct sr_certificate_request request, const struct ca *ca,
                    struct sr_err *err)
{
    const struct path key = join(stem, ".key");
    if (ca != NULL && ca->is_elsewhere) {
        /* Only the holder of a key can sign a request for it. */
        return request.public_key != NULL ||
               sr_certificate_write_request(&request, join(stem, ".csr").text, key.text, err) ==
                   SR_OK;
    }
    request.days = ca == NULL ? CA_DAYS : LEAF_DAYS;
    request.ca_certificate = ca == NULL ? NULL : ca->certificate;
    request.ca_key = ca == NULL ? NULL : ca->key;
    return sr_certificate_make(&request, join(stem, ".crt").text, key.text, err) == SR_OK;
}

static struct sr_certificate_request request_for(enum sr_certificate_kind kind, const char *name)
{
    return (struct sr_certificate_request){.kind = kind, .common_name = name};
}

static bool certify_node(const char *stem, const struct plan *plan, const struct machine *node,
                         const struct ca *ca, struct sr_err *err)
{
    char name[SR_CERTIFICATE_NAME_BYTES];
    if (name_rules_apply(&plan->rules, node->name, name, err) != SR_OK) {
        return false;
    }
    struct sr_certificate_request request =
        request_for(SR_CERTIFICATE_NODE, sr_certificate_common_name(node->name, name));
    request.dns_names[request.dns_count++] = name;
    const char *const hosts[] = {node->host, plan->service, NULL};
    for (const char *const *host = hosts; *host != NULL; host++) {
        struct in_addr address;
        if (strchr(*host, ':') != NULL || inet_pton(AF_INET, *host, &address) == 1) {
            request.addresses[request.address_count++] = *host;
        } else if (plan->rules.count == 0 || strcmp(*host, name) != 0) {
            request.dns_names[request.dns_count++] = *host;
        }
    }
    char service[256];
    if (plan->namespace != NULL) {
        snprintf(service, sizeof(service), "%s.%s.svc", plan->name, plan->namespace);
        if (plan->service == NULL || strcmp(plan->service, service) != 0) {
            request.dns_names[request.dns_count++] = service;
        }
    }
    return certify(stem, request, ca, err);
}

static bool certify_clients(const struct plan *plan, const struct ca *ca, struct sr_err *err)
{
    bool ok = true;
    for (size_t i = 0; ok && i < plan->client_count; i++) {
        const struct plan_client *client = &plan->clients[i];
        struct sr_certificate_request request = request_for(SR_CERTIFICATE_CLIENT, client->name);
        request.public_key = client->public_key[0] != 0 ? client->public_key : NULL;
        ok = certify(SR_PATH("operator", client->name), request, ca, err);
    }
    return ok;
}

/* Binds the administrators, and each client that has its own key. A CA that is elsewhere may issue
 * the name "failover" to others, so that is then bound too. @ret borrows from @texts. */
static int list_bindings(const struct plan *plan, char texts[CLIENTS_MAX][BINDING_CHARS],
                         struct policy_list *ret, struct sr_err *err)
{
    for (size_t i = 0; i < plan->client_count; i++) {
        const struct plan_client *client = &plan->clients[i];
        bool has_own_key = client->public_key[0] != 0;
        if (i == CLIENT_ROOT || i == CLIENT_OFFICER || has_own_key ||
            (i == CLIENT_FAILOVER && plan->writes_requests)) {
            const struct path made =
                join(SR_PATH("operator", client->name), plan->writes_requests ? ".csr" : ".crt");
            SR_TRY(public_key_binding(client->name, has_own_key ? client->public_key : made.text,
                                      texts[i], err));
            ret->items[ret->count++] = texts[i];
        }
    }
    return SR_OK;
}

/* Prints a field of the backup target, unless @value is NULL. A JSON string is valid YAML. */
static void print_field(FILE *out, const char *field, const char *value)
{
    if (value != NULL) {
        json_t *text = json_string(value);
        fprintf(out, "      %s: ", field);
        json_dumpf(text, out, JSON_ENCODE_ANY);
        fputc('\n', out);
        json_decref(text);
    }
}

/* Closes @out, which writes to @text, and creates the file @path with that. */
static bool write_text(FILE *out, const char *text, const char *path, struct sr_err *err)
{
    bool fits = !ferror(out);
    if (fclose(out) != 0 || !fits) {
        return sr_err_set(err, SR_LIMIT, "the options are too long") == SR_OK;
    }
    return sr_newfile_write(path, 0644, text, strlen(text), err) == SR_OK;
}

static void print_backup(const struct plan *plan, const char *recovery_key, FILE *out)
{
    fprintf(out, "backup:\n  recovery_keys:\n    - %s\n  targets:\n    - name: backup\n",
            recovery_key);
    print_field(out, "url", plan->backup);
    print_field(out, "subject_keys_url", plan->subject_keys_url);
    print_field(out, "region", plan->region);
    print_field(out, "endpoint", plan->endpoint);
}

/* Moves the policy, whose text is @policy, into the chart's values. A second copy would soon be
 * outdated. */
static bool write_values(const struct plan *plan, const char *policy, struct sr_err *err)
{
    char text[32768];
    FILE *out = fmemopen(text, sizeof(text), "w");
    if (out == NULL) {
        return succeeded(-1, "values.yaml", err);
    }
    kubernetes_print_values(plan, policy, out);
    return write_text(out, text, "values.yaml", err) && succeeded(unlink(POLICY), POLICY, err);
}

static bool write_policy(const struct plan *plan, struct sr_err *err)
{
    /* The key itself is in the policy, so that the file is valid on any machine. */
    struct sr_recovery_public key;
    char key_text[SR_RECOVERY_TEXT_CHARS_MAX];
    char binding_texts[CLIENTS_MAX][BINDING_CHARS];
    struct policy_list bindings = {0};
    if (sr_recovery_public_read("operator/recovery.pub", &key, err) != SR_OK ||
        list_bindings(plan, binding_texts, &bindings, err) != SR_OK) {
        return false;
    }
    sr_recovery_public_format(&key, key_text);
    char text[16384];
    FILE *out = fmemopen(text, sizeof(text), "w");
    if (out == NULL) {
        return succeeded(-1, POLICY, err);
    }
    fputs("# The cluster reads this once, at the bootstrap. Change it with `strongroom policy "
          "apply`.\n",
          out);
    /* Without backups there are no recovery keys, but a recovery must still stop the old nodes. */
    default_policy_print_access(plan->backup == NULL ? key_text : NULL, &bindings, out);
    default_policy_print_records(&plan->policy, out);
    default_policy_print_users(&plan->policy, false, out);
    if (plan->backup != NULL) {
        print_backup(plan, key_text, out);
    }
    struct sr_policy policy = {0};
    bool is_valid =
        write_text(out, text, POLICY, err) && sr_config_load_policy(POLICY, &policy, err) == SR_OK;
    sr_policy_close(&policy);
    return is_valid && (plan->namespace == NULL || write_values(plan, text, err));
}

/* Returns whether a node would accept the configuration at @path. */
static bool is_valid(const char *path, struct sr_err *err)
{
    struct sr_config *config = NULL;
    int status = sr_config_load_with_policy(path, POLICY, &config, err);
    sr_config_free(config);
    return status == SR_OK;
}

static void print_join(FILE *out, const char *const *peers)
{
    fputs("  join:\n    peers:\n", out);
    for (; *peers != NULL; peers++) {
        json_t *text = json_string(*peers);
        fputs("      - ", out);
        json_dumpf(text, out, JSON_ENCODE_ANY);
        fputc('\n', out);
        json_decref(text);
    }
    fputs("    token_file: " ETC JOIN_TOKEN_FILE "\n", out);
}

/* A valid rule has no character that needs an escape. */
static void print_rules(FILE *out, const struct name_rules *rules)
{
    for (size_t i = 0; i < rules->count; i++) {
        fprintf(out, "%s    - \"%s\"\n", i == 0 ? "  certificate_names:\n" : "", rules->items[i]);
    }
}

static void print_ports(FILE *out, const struct plan *plan)
{
    static const char *const ports[] = {"client", "peer", "admin"};
    for (int i = 0; i < 3; i++) {
        fprintf(out,
                "%s:\n  listen: \"%s:%d\"\n  tls:\n    certificate: " ETC "tls/node.crt\n"
                "    private_key: " ETC "tls/node.key\n    ca: " ETC "tls/%s.crt\n",
                ports[i], plan->ipv6 ? "[::]" : "0.0.0.0", 2379 + i,
                i == 2 ? "monitoring-ca" : "ca");
        if (i == 1) {
            print_rules(out, &plan->rules);
        }
    }
}

static bool write_configuration(const struct plan *plan, const char *name, const char *dir,
                                struct sr_err *err)
{
    char text[16384];
    FILE *out = fmemopen(text, sizeof(text), "w");
    if (out == NULL) {
        return succeeded(-1, name, err);
    }
    fprintf(out,
            "name: \"%s\"\ndata_dir: /var/lib/strongroom\n"
            "encryption:\n  master_key:\n    file: " ETC "master.key\n"
            "cluster:\n  name: \"%s\"\n  initial_policy: " ETC "policy.yaml\n"
            "  failover_operators: [failover]\n  members:\n",
            name, plan->name);
    for (const struct machine *node = plan->nodes; node < plan->nodes + plan->count; node++) {
        fprintf(out,
                "    - name: \"%s\"\n      zone: \"%s\"\n      peer_address: \"%s:2380\"\n"
                "      client_urls:\n        - https://%s:2379\n",
                node->name, node->zone, node->url_host, node->url_host);
        if (plan->primary_region != NULL) {
            fprintf(out, "      region: \"%s\"\n%s",
                    node->is_standby ? plan->standby_region : plan->primary_region,
                    node->is_standby ? "      role: standby\n" : "");
        }
    }
    if (plan->peers != NULL) {
        print_join(out, plan->peers);
    }
    print_ports(out, plan);
    fputs("  loopback_listen: 127.0.0.1:" PAGE_PORT " # the status page, for ssh -L\n"
          "raft:\n  election_timeout: 500ms # for the zones of one region; 1s across regions\n",
          out);
    if (plan->credentials != NULL) {
        fputs("backup:\n  targets:\n    - name: backup\n", out);
        print_field(out, "credentials_file", ETC "backup.credentials");
    }
    struct path path = join(dir, "/strongroom.yaml");
    return write_text(out, text, path.text, err) && is_valid(path.text, err);
}

/* Copies only the default profile, so that the nodes do not receive other credentials. */
static int write_aws_credentials(const struct plan *plan, struct sr_err *err)
{
    struct {
        struct sr_credentials keys;
        char text[1024];
    } *secret = sr_secret_alloc(sizeof(*secret));
    SR_AUTO_SECRET_FREE(secret, sizeof(*secret));
    struct sr_credentials_source source = {.file = plan->credentials};
    SR_TRY(sr_credentials_load(&source, &secret->keys, err));
    if (secret->keys.session_token[0] != 0) {
        return sr_err_set(err, SR_INVALID, "--credentials: a session token would expire");
    }
    const char *path = SR_PATH(plan->out, "backup.credentials");
    snprintf(secret->text, sizeof(secret->text),
             "[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n",
             secret->keys.access_key, secret->keys.secret_key);
    return sr_newfile_write(path, 0400, secret->text, strlen(secret->text), err);
}

static int write_credentials(const struct plan *plan, struct sr_err *err)
{
    enum sr_cloud cloud = sr_target_cloud(plan->backup);
    if (cloud != SR_CLOUD_AZURE && cloud != SR_CLOUD_GOOGLE) {
        return write_aws_credentials(plan, err);
    }
    /* These files have no profiles, so they are copied whole. */
    size_t size = 0;
    char *text = sr_secret_alloc(SR_CREDENTIALS_TEXT_MAX);
    SR_AUTO_SECRET_FREE(text, SR_CREDENTIALS_TEXT_MAX);
    SR_TRY(sr_credentials_read_file(plan->credentials, cloud, text, &size, err));
    return sr_newfile_write(SR_PATH(plan->out, "backup.credentials"), 0400, text, size, err);
}

/* Writes the files in @dir that a pod gets from the chart instead. */
static bool configure_machine(const struct plan *plan, const struct machine *node, const char *dir,
                              struct sr_err *err)
{
    return succeeded(link(POLICY, join(dir, "/policy.yaml").text), dir, err) &&
           (plan->credentials == NULL ||
            succeeded(link("backup.credentials", join(dir, "/backup.credentials").text), dir,
                      err)) &&
           write_configuration(plan, node->name, dir, err);
}

static bool write_node(const struct plan *plan, const struct machine *node, const struct ca *ca,
                       struct sr_err *err)
{
    const struct path dir = join(node->name, plan->peers != NULL ? ".new" : "");
    const char *name = dir.text;
    return succeeded(mkdir(name, 0700), name, err) &&
           succeeded(mkdir(join(name, "/tls").text, 0700), name, err) &&
           succeeded(link("operator/ca.crt", join(name, "/tls/ca.crt").text), name, err) &&
           succeeded(link("operator/monitoring/ca.crt", join(name, "/tls/monitoring-ca.crt").text),
                     name, err) &&
           certify_node(join(name, "/tls/node").text, plan, node, ca, err) &&
           keygen_master(join(name, "/master.key").text, err) == SR_OK &&
           (plan->namespace != NULL || configure_machine(plan, node, name, err));
}

/* Copies the certificate of an existing CA. Its key is not copied; @ca gets its absolute path. */
static bool import_ca(const struct plan *plan, struct ca *ca, struct sr_err *err)
{
    struct sr_certificate_request request = {.ca_certificate = plan->ca_certificate,
                                             .ca_key = plan->ca_key};
    const char *path = SR_PATH(plan->out, ca->certificate);
    return sr_certificate_copy_ca(&request, path, err) == SR_OK &&
           (ca->is_elsewhere ||
            succeeded(realpath(plan->ca_key, ca->key) == NULL, plan->ca_key, err));
}

/* Saves the options that a joining node shares with the initial ones. */
static bool save_options(const struct plan *plan, struct sr_err *err)
{
    json_t *rules = plan->rules.count > 0 ? json_array() : NULL;
    for (size_t i = 0; i < plan->rules.count; i++) {
        json_array_append_new(rules, json_string(plan->rules.items[i]));
    }
    json_t *options =
        json_pack("{ss ss* sb ss* so*}", "name", plan->name, "namespace", plan->namespace, "ipv6",
                  plan->ipv6, "service", plan->service, "certificate_names", rules);
    char text[16384];
    size_t size = options == NULL ? 0 : json_dumpb(options, text, sizeof(text), JSON_INDENT(2));
    json_decref(options);
    if (size == 0 || size > sizeof(text)) {
        return sr_err_set(err, SR_INVALID, "the options are too long, or not UTF-8") == SR_OK;
    }
    return sr_newfile_write(OPTIONS_FILE, 0644, text, size, err) == SR_OK;
}

/* Completes @plan with strings that belong to the result. Returns NULL on failure. */
static json_t *load_options(struct plan *plan, struct sr_err *err)
{
    json_error_t error;
    int ipv6 = 0;
    json_t *options = json_load_file(OPTIONS_FILE, 0, &error);
    if (options == NULL || json_unpack_ex(options, &error, 0, "{ss sb s?s}", "name", &plan->name,
                                          "ipv6", &ipv6, "service", &plan->service) != 0) {
        sr_err_set(err, SR_INVALID, "%s/" OPTIONS_FILE ": %s", plan->out, error.text);
        json_decref(options);
        return NULL;
    }
    if (plan->namespace == NULL && json_object_get(options, "namespace") != NULL) {
        sr_err_set(err, SR_INVALID, "%s is for Kubernetes: see docs/operations/kubernetes.md",
                   plan->out);
        json_decref(options);
        return NULL;
    }
    /* The rules of the command replace the saved ones, which may be outdated. */
    json_t *rules = plan->rules.count == 0 ? json_object_get(options, "certificate_names") : NULL;
    for (size_t i = 0; i < json_array_size(rules); i++) {
        if (name_rules_add(&plan->rules, json_string_value(json_array_get(rules, i)), err) !=
            SR_OK) {
            sr_err_prefix(err, "%s/" OPTIONS_FILE, plan->out);
            json_decref(options);
            return NULL;
        }
    }
    plan->ipv6 |= ipv6 != 0;
    plan->credentials = access("backup.credentials", F_OK) == 0 ? "backup.credentials" : NULL;
    return options;
}

static bool write_all(const struct plan *plan, struct sr_err *err)
{
    static const struct ca monitoring = {"operator/monitoring/ca.crt", "operator/monitoring/ca.key",
                                         false};
    struct ca ca = {"operator/ca.crt", "operator/ca.key", plan->writes_requests};
    const char *directory = SR_PATH(plan->out, "operator");
    bool ok =
        succeeded(mkdir(directory, 0700), plan->out, err) &&
        (plan->credentials == NULL || write_credentials(plan, err) == SR_OK) &&
        (plan->ca_certificate == NULL || import_ca(plan, &ca, err)) &&
        succeeded(chdir(plan->out), plan->out, err) &&
        succeeded(mkdir("operator/monitoring", 0700), plan->out, err) &&
        (plan->ca_certificate != NULL ||
         certify("operator/ca", request_for(SR_CERTIFICATE_CA, "Strongroom CA"), NULL, err)) &&
        certify_clients(plan, &ca, err) &&
        certify("operator/monitoring/ca",
                request_for(SR_CERTIFICATE_CA, "Strongroom monitoring CA"), NULL, err) &&
        certify("operator/monitoring/client", request_for(SR_CERTIFICATE_CLIENT, "monitoring"),
                &monitoring, err) &&
        keygen_recovery("operator/recovery.key", "operator/recovery.pub", plan->no_hybrid, err) ==
            SR_OK &&
        write_policy(plan, err) &&
        (plan->namespace != NULL ||
         sr_newfile_write("install.sh", 0644, installer, strlen(installer), err) == SR_OK);
    for (size_t i = 0; ok && i < plan->count; i++) {
        ok = write_node(plan, &plan->nodes[i], &ca, err);
    }
    return ok && save_options(plan, err);
}

bool init_write(const struct plan *plan, struct sr_err *err)
{
    if (!succeeded(mkdir(plan->out, 0700), plan->out, err)) {
        return false;
    }
    char path[PATH_MAX];
    bool resolved = succeeded(realpath(plan->out, path) == NULL, plan->out, err);
    if (resolved && write_all(plan, err)) {
        return true;
    }
    (void)sr_tree_remove(resolved ? path : plan->out, &(struct sr_err){0});
    return false;
}

bool init_write_joining(const struct plan *plan, struct sr_err *err)
{
    struct plan complete = *plan;
    struct ca ca = {"operator/ca.crt", "operator/ca.key", plan->writes_requests};
    json_t *options = NULL;
    int previous = open(".", O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (previous < 0) {
        return succeeded(-1, "the current directory", err);
    }
    bool ok = (plan->ca_key == NULL ||
               succeeded(realpath(plan->ca_key, ca.key) == NULL, plan->ca_key, err)) &&
              succeeded(chdir(plan->out), plan->out, err) &&
              (ca.is_elsewhere ||
               succeeded(access(ca.key, R_OK),
                         "read the CA's key; specify it with --ca-key, or use --csr", err)) &&
              (options = load_options(&complete, err)) != NULL &&
              write_node(&complete, &complete.nodes[0], &ca, err);
    ok = succeeded(fchdir(previous), "the current directory", err) && ok;
    close(previous);
    json_decref(options);
    return ok;
}
