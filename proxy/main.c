/* quorate-proxy: reads its settings and the cluster map, runs one loop per core, reads again on
 * SIGHUP what can change while it runs, ends on SIGTERM.
 */
#include <errno.h>
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "api/shared/runtime/machine.h"
#include "api/shared/runtime/reload.h"
#include "made/build_name.h"
#include "proxy/program/access_rules.h"
#include "proxy/program/newest_map.h"
#include "proxy/program/ports.h"
#include "proxy/program/settings.h"
#include "proxy/program/stopping.h"
#include "proxy/program/workers.h"
#include "quorate/exposure.h"
#include "quorate/log.h"
#include "quorate/program.h"
#include "quorate/sha256.h"
#include "quorate/tls.h"

#define WHY_MAX 1024u
#define CHORES_EVERY_S 2
#define OTHER_DESCRIPTORS 64u /* of a loop, beside its clients, nodes and proxies */

static struct quo_proxy_settings *const settings = &quo_proxy_settings;
static struct quo_proxy_common common = {.own = UINT32_MAX};

static void read_map(const struct quo_program *program)
{
    char why[WHY_MAX];

    common.map = quo_proxy_read_map(program);
    const struct quo_map *map = &common.map->map;
    for (uint32_t i = 0; i < map->proxy_count; i++) {
        if (strcmp(map->proxies[i].name, settings->name) == 0)
            common.own = i;
    }
    if (quo_proxy_check_own_name_in_map(NULL, map, why, sizeof why) != NULL)
        quo_program_fail_on_setting(program, "name", "%s", why);
}

static void read_session_key(const struct quo_program *program)
{
    if (quo_token_secret(quo_slice_of(settings->session_key), common.map->map.cluster,
                         &common.secret) != QUO_OK)
        quo_program_fail_on_setting(program, "session_key",
                                    "must be an even number of hexadecimal digits, %u to %u",
                                    QUO_TOKEN_SECRET_DIGITS_MIN, QUO_TOKEN_SECRET_DIGITS_MAX);
    uint8_t digest[QUO_SHA256_SIZE];
    if (!quo_sha256(quo_slice(common.secret.bytes, common.secret.size), digest))
        quo_fail("out of memory");
    /* The first part is published, so that proxies can be compared. The second stays secret. */
    common.sources.session_digest = quo_get_u64(digest);
    common.audit_seed = quo_get_u64(digest + sizeof(uint64_t));
}

static void read_origins(const struct quo_program *program)
{
    char why[WHY_MAX];

    if (!quo_host_names_are_valid(settings->host_names))
        quo_program_fail_on_setting(program, "host_names",
                                    "must be whole names such as db.example.com, without a scheme, "
                                    "a port or a '*'");
    if (quo_origins_parse(settings->cors_origins, &common.origins, why, sizeof why) != QUO_OK)
        quo_program_fail_on_setting(program, "cors_origins", "%s", why);
    if (quo_origins_parse(settings->page_remote, &common.page_remote, why, sizeof why) != QUO_OK)
        quo_program_fail_on_setting(program, "page_remote", "%s", why);
    if (common.page_remote.count > 1 || common.page_remote.at[0].len > QUO_PAGE_REMOTE_MAX)
        quo_program_fail_on_setting(program, "page_remote",
                                    "must be one origin of at most %u bytes", QUO_PAGE_REMOTE_MAX);
}

static void read_certificate(const struct quo_program *program)
{
    const struct quo_tls_options options = {
        .certificate = settings->tls_certificate,
        .key = settings->tls_key,
        .client_ca = settings->tls_client_ca,
        .clients_optional = strcmp(settings->tls_clients, "optional") == 0,
        .http1_only = !settings->http2,
        .on_end = quo_secure_on_end,
        .on_refusal = quo_tls_send_alert,
        .on_client = quo_secure_on_client,
    };
    char why[WHY_MAX];

    if (options.clients_optional && (settings->tls_client_ca[0] == '\0' || common.access == NULL))
        quo_program_fail_on_setting(
            program, "tls.clients",
            "is optional, which needs tls.client_ca and access: without them "
            "everybody would be let in");
    if (settings->tls_certificate[0] == '\0') {
        if (settings->tls_key[0] != '\0')
            quo_program_fail_on_setting(program, "tls.key",
                                        "has no effect without tls.certificate");
        if (settings->tls_client_ca[0] != '\0')
            quo_program_fail_on_setting(program, "tls.client_ca",
                                        "has no effect without tls.certificate");
        if (!settings->listen_plain)
            quo_program_fail_on_setting(program, "listen.plain",
                                        "is false, and without tls.certificate there is no HTTPS");
        return;
    }
    if (settings->tls_key[0] == '\0')
        quo_program_fail_on_setting(program, "tls.certificate", "needs tls.key");
    if (quo_tls_new(&options, &common.tls, why, sizeof why) != QUO_OK)
        quo_fail("%s", why);
    common.sources.tls = common.tls;
}

static void read_links(const struct quo_program *program)
{
    const struct quo_program_links options = {
        .tls = settings->cluster_tls,
        .certificate = settings->cluster_certificate,
        .key = settings->cluster_key,
        .authority = settings->cluster_authority,
    };

    common.links = quo_program_load_link_tls(program, &options, 0);
    common.sources.links = common.links;
}

static void read_certificate_again(void)
{
    char why[WHY_MAX], quoted[2 * WHY_MAX];

    if (!quo_reload_note(QUO_RELOAD_HTTPS, quo_tls_reload(common.tls, why, sizeof why) == QUO_OK))
        quo_log(QUO_LOG_ERROR, "tls.not_reloaded",
                "why=%s stays=\"what was read before\""
                " do=\"correct the files, and send SIGHUP again\"",
                quo_log_quote(quo_slice_of(why), quoted, sizeof quoted));
}

/* Each other proxy connects with every of its loops, and the kernel may bring all to one of ours.
 */
static void raise_descriptors(void)
{
    const struct quo_map *map = &common.map->map;
    const uint32_t loops = common.sources.loops;
    const uint64_t guests = quo_proxy_is_in_map(&common) ? map->proxy_count * QUO_LOOPS_MAX : 0;
    const uint64_t others =
        loops * (map->node_count + map->proxy_count + (uint64_t)OTHER_DESCRIPTORS) + guests;
    const uint64_t allowed = quo_program_raise_descriptors(
        others + quo_ports_count_needed_fds(settings->connections_max, loops) + loops);

    common.places = quo_ports_budget_fds(allowed > others ? allowed - others : 0,
                                         settings->connections_max, loops);
    if (common.places.connections < settings->connections_max)
        quo_log(QUO_LOG_WARN, "connections.lowered",
                "connections_max=%" PRIu64 " wanted=%" PRIu64
                " why=\"the system allows no more descriptors\" do=\"raise the limit "
                "(LimitNOFILE), or lower connections_max\"",
                common.places.connections, settings->connections_max);
}

static uint32_t choose_loops(void)
{
    if (settings->loops > 0)
        return (uint32_t)settings->loops;
    const uint32_t cores = quo_machine_read_limits("").cores;
    return QUO_MIN(cores, QUO_LOOPS_MAX);
}

/* What other users of this machine can do. */
static void look_for_readers(const struct quo_program *program)
{
    quo_warn_if_world_readable(settings->tls_key, "the key of the certificate");
    quo_warn_if_world_readable(settings->cluster_key, "the key of the links' certificate");
    if (common.access != NULL)
        quo_warn_if_world_readable(settings->access, "who has which rights");
    const char *variable = getenv("QUORATE_PROXY_SESSION_KEY");
    const bool is_from_variable = variable != NULL && strcmp(variable, settings->session_key) == 0;
    if (settings->session_key[0] != '\0' && program->config != NULL && !is_from_variable)
        quo_warn_if_world_readable(program->config, "session_key");
}

/* Seconds for which a balancer may see that the proxy stops. If there is none, nobody need wait. */
static uint64_t stop_delay(void)
{
    const uint64_t watched_us = atomic_load(&common.shared.watched_us);

    return watched_us != 0 && quo_stopping_now_us() - watched_us < QUO_HTTP_WATCH_US
               ? settings->stop_delay
               : 0;
}

/* Returns whether every request that had come was answered. */
static bool stop(const sigset_t *signals, int received)
{
    const uint64_t delay = stop_delay();

    quo_log(QUO_LOG_INFO, "proxy.stopping", "signal=%d delay=%" PRIu64, received, delay);
    atomic_store(&common.shared.stopping, true);
    if (delay > 0 && quo_stopping_wait_for_signal(signals, delay * 1000))
        return false;
    quo_workers_begin_draining();
    return quo_stopping_poll_until(signals, QUO_HTTP_DRAIN_MS, quo_workers_are_drained);
}

/* Meanwhile the newest cluster map is saved, and freed memory goes back to the kernel. By itself,
 * the C library returns only the top of a thread's heap, so each loop would keep its own peak. */
static int await_signal(const sigset_t *signals)
{
    const struct timespec wait = {.tv_sec = CHORES_EVERY_S};
    int received = 0;

    while (received <= 0) {
        received = sigtimedwait(signals, NULL, &wait);
        quo_proxy_save_map();
        (void)malloc_trim(0);
    }
    return received;
}

/* Returns the signal that ends the program. */
static int await_end(const struct quo_program *program, const sigset_t *signals)
{
    int received;

    while ((received = await_signal(signals)) == SIGHUP) {
        quo_notify_reloading();
        quo_program_read_settings_again(program, settings->log_level);
        quo_workers_read_map_file();
        if (common.tls != NULL)
            read_certificate_again();
        quo_program_reload_link_tls(common.links);
        quo_access_rules_reload_file();
        quo_notify_reloaded();
    }
    return received;
}

/* Operators know a proxy by its machine and port, because most proxies have no name in the map. A
 * port that other machines can reach is preferred. */
static void prepare_traffic(struct quo_proxy_ports ports)
{
    const bool is_only_https_public = quo_listeners_are_public(&common.tls_listeners[0]) &&
                                      !quo_listeners_are_public(&common.listeners[0]);
    const unsigned port = ports.plain == 0 || is_only_https_public ? ports.secure : ports.plain;
    struct quo_traffic *traffic = &common.shared.traffic;
    char host[100] = "";

    (void)gethostname(host, sizeof host - 1);
    snprintf(traffic->name, sizeof traffic->name, "%s:%u", host, port);
    pthread_mutex_init(&traffic->lock, NULL);
}

/* By default, the C library gives memory back to the kernel once a few large buffers are free.
 * Every page of the next large answer is then a page fault, which takes a quarter of a busy loop's
 * time. The library raises these limits by itself, but only after it has freed a buffer of that
 * size. */
static void keep_freed_memory(void)
{
    const int bytes = 32 << 20;

    (void)mallopt(M_MMAP_THRESHOLD, bytes);
    (void)mallopt(M_TRIM_THRESHOLD, bytes);
}

int main(int argc, char **argv)
{
    struct quo_program program = {.build = QUO_BUILD};
    struct quo_proxy_ports ports;
    sigset_t signals;
    char host[320];
    int received;

    keep_freed_memory();
    quo_proxy_parse_arguments(argc, argv, &program);
    if (!program.check)
        quo_program_block_signals(&signals);
    quo_program_read_settings(&program, settings->map, settings->log_level);
    read_map(&program);
    read_session_key(&program);
    read_origins(&program);
    common.access = quo_proxy_read_access_file(&program, &common.map->map);
    read_certificate(&program);
    read_links(&program);
    common.etcd = quo_proxy_open_etcd(&program, common.map->map.cluster);
    quo_proxy_check_listen_hosts(&program, &common);
    if (program.check) {
        printf("settings and map are valid\n");
        return 0;
    }
    common.sources.build = QUO_BUILD;
    common.sources.name = quo_proxy_is_in_map(&common) ? settings->name : "";
    common.sources.loops = choose_loops();
    common.sources.body_bytes = &common.shared.bodies.held;
    common.sources.answer_bytes = &common.shared.answers.held;
    common.sources.clocks = &common.node_clocks;
    common.shared.bodies.max = settings->bodies_max << 20;
    common.shared.answers.max = settings->answers_max << 20;
    pthread_mutex_init(&common.shared.backups.lock, NULL);
    raise_descriptors();
    ports = quo_proxy_listen(&common);
    prepare_traffic(ports);
    look_for_readers(&program);
    if (common.access != NULL || settings->etcd_user[0] != '\0')
        quo_program_keep_memory_private();
    quo_access_rules_open(&common);
    quo_workers_start(&common);
    quo_access_rules_follow_cluster();
    quo_log(QUO_LOG_INFO, "proxy.started",
            "host=%s port=%u tls_port=%u loops=%u name=%s release=%s build=%s",
            quo_log_quote(quo_slice_of(settings->listen_host), host, sizeof host), ports.plain,
            ports.secure, common.sources.loops, quo_proxy_is_in_map(&common) ? settings->name : "-",
            QUO_RELEASE, QUO_BUILD);
    quo_notify_ready();
    received = await_end(&program, &signals);
    quo_notify_stopping();
    quo_log(QUO_LOG_INFO, "proxy.stopped", "drained=%s",
            stop(&signals, received) ? "true" : "false");
    /* The library's contexts cannot be disposed of while connections exist, so nothing is. */
    _exit(0);
}
