/* Links that speak TLS: a proxy and a node in one loop, each with a certificate made on the spot.
 */
#include "tests/unit/runtime/certificates.h"

#include <arpa/inet.h>
#include <ftw.h>
#include <inttypes.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "quorate/listen.h"
#include "quorate/loop.h"
#include "quorate/member.h"
#include "quorate/member_tls.h"
#include "quorate/net.h"
#include "quorate/testpoints.h"
#include "tests/unit/patience.h"

#define CLUSTER 0x5150u
#define REPLICA UINT64_C(0x5f2a90c1d3e47b68)
#define DAY CERTIFICATE_DAY
#define OUR_NAMES "DNS:localhost,DNS:5f2a90c1d3e47b68"

static char folder[] = "/tmp/quorate-links-XXXXXX";
static struct signer authority, stranger;
static int log_file, kept_stderr;

/* One end of a link. `names` NULL: it has no TLS. */
struct side {
    const char *names;
    bool takes_plain;
    long from, until; /* of its certificate, from now; both 0: a day around now */
    bool is_stranger; /* another authority signed it, which the other side does not know */
    uint64_t claims;  /* whom its certificate is said to speak for; 0: a proxy */
    struct quo_member_tls *tls;
    char paths[3][64]; /* certificate, key, authority */
};

struct bed {
    struct quo_loop *loop;
    struct quo_map map;
    struct quo_acceptor *acceptor;
    struct quo_peers *peers;
    struct side proxy, node;
    uint32_t ups, node_ups, echoes;
};

/* Certificates */

/* A stranger trusts the others, so that it is they who refuse. */
static void write_files(struct side *side, const char *name)
{
    const struct signer *by = side->is_stranger ? &stranger : &authority;
    const bool has_dates = side->from != 0 || side->until != 0;
    struct signer own =
        sign(by, name, side->names, has_dates ? side->from : -DAY, has_dates ? side->until : DAY);
    static const char *const kinds[] = {"pem", "key", "authority"};

    for (int i = 0; i < 3; i++)
        snprintf(side->paths[i], sizeof side->paths[i], "%s/%s.%s", folder, name, kinds[i]);
    write_pem(side->paths[0], own.certificate, NULL);
    write_pem(side->paths[1], NULL, own.key);
    write_pem(side->paths[2], by->certificate, NULL);
    if (side->is_stranger) {
        FILE *file = fopen(side->paths[2], "a");

        assert_non_null(file);
        PEM_write_X509(file, authority.certificate);
        fclose(file);
    }
    free_signer(&own);
}

static enum quo_status make_tls(struct side *side, const char *name, char why[256])
{
    write_files(side, name);
    const struct quo_member_tls_options options = {
        .certificate = side->paths[0],
        .key = side->paths[1],
        .authority = side->paths[2],
        .replica = side->claims,
        .takes_plain = side->takes_plain,
    };
    return quo_member_tls_new(&options, &side->tls, why, 256);
}

static void start_tls(struct side *side, const char *name)
{
    char why[256] = "";

    if (side->names != NULL && make_tls(side, name, why) != QUO_OK)
        fail_msg("%s", why);
}

/* Ends */

static void node_frame(void *receiver, uint64_t peer, const struct quo_frame *frame)
{
    struct quo_transport *transport = quo_acceptor_transport(((struct bed *)receiver)->acceptor);
    uint8_t *out;

    assert_int_equal(transport->ops->reserve(transport, peer, frame->body.len, &out), QUO_OK);
    memcpy(out, frame->body.data, frame->body.len);
    transport->ops->seal(transport, peer, QUO_MESSAGE_REPLY, frame->id);
}

static void node_up(void *receiver, uint64_t peer)
{
    (void)peer;
    ((struct bed *)receiver)->node_ups++;
}

static void on_down(void *receiver, uint64_t peer)
{
    (void)receiver;
    (void)peer;
}

static void proxy_frame(void *receiver, uint64_t peer, const struct quo_frame *frame)
{
    struct bed *bed = receiver;

    (void)peer;
    assert_int_equal(frame->body.len, bed->echoes == 0 ? 5 : 300000);
    bed->echoes++;
}

static void proxy_up(void *receiver, uint64_t peer)
{
    (void)peer;
    ((struct bed *)receiver)->ups++;
}

static const struct quo_transport_events node_events = {node_frame, node_up, on_down};
static const struct quo_transport_events proxy_events = {proxy_frame, proxy_up, on_down};

static void start_node(struct bed *bed)
{
    struct quo_acceptor_options options = {
        .loop = bed->loop,
        .tls = bed->node.tls,
        .cluster = CLUSTER,
        .replica = REPLICA,
        .epoch = 1,
    };
    char why[256];

    assert_int_equal(quo_listen("127.0.0.1", bed->map.nodes[0].port, 1, &options.listeners,
                                &bed->map.nodes[0].port, why, sizeof why),
                     QUO_OK);
    bed->acceptor = quo_acceptor_new(&options);
    assert_non_null(bed->acceptor);
    quo_acceptor_transport(bed->acceptor)->events = &node_events;
    quo_acceptor_transport(bed->acceptor)->receiver = bed;
}

static void start_proxy(struct bed *bed)
{
    const struct quo_peers_options options = {
        .loop = bed->loop,
        .map = &bed->map,
        .tls = bed->proxy.tls,
    };

    bed->peers = quo_peers_new(&options);
    assert_non_null(bed->peers);
    quo_peers_transport(bed->peers)->events = &proxy_events;
    quo_peers_transport(bed->peers)->receiver = bed;
}

/* What was logged since it was forgotten last. */
static const char *logged(void)
{
    static char text[1 << 16];
    const ssize_t len = pread(log_file, text, sizeof text - 1, 0);

    assert_true(len >= 0);
    text[len] = '\0';
    return text;
}

/* Shows it, since reasons of failed tests are among it. */
static void forget_log(void)
{
    dprintf(kept_stderr, "%s", logged());
    assert_int_equal(ftruncate(log_file, 0), 0);
    assert_int_equal(lseek(log_file, 0, SEEK_SET), 0);
}

static struct bed *start(struct side proxy, struct side node)
{
    static struct bed bed;

    forget_log();
    memset(&bed, 0, sizeof bed); /* too large for a copy on the stack */
    bed.loop = quo_loop_new();
    bed.proxy = proxy;
    bed.node = node;
    assert_non_null(bed.loop);
    bed.map.cluster = CLUSTER;
    bed.map.node_count = bed.map.epoch = 1;
    bed.map.nodes[0].replica = REPLICA;
    snprintf(bed.map.nodes[0].name, sizeof bed.map.nodes[0].name, "node-1");
    snprintf(bed.map.nodes[0].host, sizeof bed.map.nodes[0].host, "127.0.0.1");
    start_tls(&bed.proxy, "proxy");
    start_tls(&bed.node, "node");
    start_node(&bed);
    start_proxy(&bed);
    return &bed;
}

static void stop(struct bed *bed)
{
    quo_peers_free(bed->peers);
    quo_acceptor_free(bed->acceptor);
    quo_loop_free(bed->loop);
    quo_member_tls_free(bed->proxy.tls);
    quo_member_tls_free(bed->node.tls);
    assert_int_equal(quo_links_plain(), 0);
}

#define TURN_UNTIL(bed, condition)                                                                 \
    do {                                                                                           \
        struct patience patience = {0};                                                            \
        while (!(condition)) {                                                                     \
            quo_loop_turn((bed)->loop, 10);                                                        \
            if (is_hung(&patience))                                                                \
                fail_msg("never came: %s; log: %s", #condition, logged());                         \
        }                                                                                          \
    } while (0)

static bool has_logged(const char *words)
{
    return strstr(logged(), words) != NULL;
}

static void send_bytes(struct bed *bed, size_t len)
{
    struct quo_transport *transport = quo_peers_transport(bed->peers);
    uint8_t *out;

    assert_int_equal(transport->ops->reserve(transport, 0, len, &out), QUO_OK);
    memset(out, 'x', len);
    transport->ops->seal(transport, 0, QUO_MESSAGE_QUERY, 7);
}

/* Both ends are up, and frames of all sizes pass. */
static void assert_works(struct bed *bed, uint64_t plain)
{
    TURN_UNTIL(bed, bed->ups == 1 && bed->node_ups >= 1);
    assert_int_equal(quo_links_plain(), plain);
    send_bytes(bed, 5);
    TURN_UNTIL(bed, bed->echoes == 1);
    for (int i = 0; i < 5; i++)
        send_bytes(bed, 300000);
    TURN_UNTIL(bed, bed->echoes == 6);
}

static const struct side no_tls = {0};
static const struct side good_proxy = {.names = "DNS:proxy"};
static const struct side good_node = {.names = OUR_NAMES, .claims = REPLICA};

static struct side taking_plain(struct side side)
{
    side.takes_plain = true;
    return side;
}

TEST(both_ends_with_tls)
{
    for (int plain = 0; plain < 4; plain++) {
        struct bed *bed = start((plain & 1) != 0 ? taking_plain(good_proxy) : good_proxy,
                                (plain & 2) != 0 ? taking_plain(good_node) : good_node);
        assert_works(bed, 0);
        assert_false(has_logged("event=connection.plain"));
        stop(bed);
    }
}

TEST(one_end_without)
{
    struct bed *bed = start(no_tls, taking_plain(good_node));
    assert_works(bed, 2); /* both ends are of this process */
    assert_true(has_logged("event=connection.plain"));
    stop(bed);
    bed = start(taking_plain(good_proxy), no_tls);
    assert_works(bed, 2);
    assert_true(has_logged("event=peer.tls_failed"));
    assert_true(has_logged("level=warn event=peer.up node=node-1"));
    assert_true(has_logged("the peer speaks TLS, and cluster.tls is off here"));
    stop(bed);
}

TEST(plain_where_tls_alone_is_taken)
{
    struct bed *bed = start(no_tls, good_node);
    TURN_UNTIL(bed, has_logged("event=peer.unreachable"));
    assert_true(has_logged("fate=dismissed status=unsupported"));
    assert_true(has_logged("event=connection.dropped"));
    assert_int_equal(bed->ups, 0);
    stop(bed);
    bed = start(good_proxy, no_tls);
    TURN_UNTIL(bed, has_logged("event=peer.unreachable"));
    assert_true(has_logged("why=\"TLS: the other side speaks no TLS\""));
    assert_int_equal(bed->ups, 0);
    stop(bed);
}

/* The reason is said by who refuses, and by who is refused. */
static void assert_refused(struct side proxy, struct side node, const char *by_node,
                           const char *by_proxy)
{
    struct bed *bed = start(proxy, node);
    TURN_UNTIL(bed, has_logged("event=connection.dropped") && has_logged("event=peer.unreachable"));
    if (!has_logged(by_node) || !has_logged(by_proxy))
        fail_msg("not \"%s\" and \"%s\": %s", by_node, by_proxy, logged());
    assert_int_equal(bed->ups, 0);
    stop(bed);
}

TEST(bad_certificates)
{
    struct side proxy = good_proxy, node = good_node;

    proxy.from = -2 * DAY;
    proxy.until = -DAY;
    assert_refused(proxy, good_node, "TLS: certificate has expired",
                   "TLS: the peer refuses: certificate expired");
    proxy.from = DAY;
    proxy.until = 2 * DAY;
    assert_refused(proxy, good_node, "TLS: certificate is not yet valid",
                   "TLS: the peer refuses: bad certificate");
    proxy = good_proxy;
    proxy.is_stranger = true;
    assert_refused(proxy, good_node, "TLS: self-signed certificate in certificate chain",
                   "TLS: the peer refuses: unknown CA");
    node.from = -2 * DAY;
    node.until = -DAY;
    assert_refused(good_proxy, node, "TLS: the peer refuses: certificate expired",
                   "TLS: certificate has expired");
    node = good_node;
    node.is_stranger = true;
    assert_refused(good_proxy, node, "TLS: the peer refuses: unknown CA",
                   "TLS: self-signed certificate in certificate chain");
}

/* The map and HELLO say REPLICA, its certificate another's. */
static const struct side another_node = {.names = "DNS:5f2a90c1d3e47b69", .claims = REPLICA + 1};

TEST(a_certificate_of_another)
{
    static const struct side node_as_proxy = {.names = OUR_NAMES, .claims = REPLICA};

    assert_refused(good_proxy, another_node, "lacks the DNS name \\\"5f2a90c1d3e47b68\\\"",
                   "lacks the DNS name \\\"5f2a90c1d3e47b68\\\"");
    assert_refused(node_as_proxy, good_node, "lacks the DNS name \\\"proxy\\\"",
                   "lacks the DNS name \\\"proxy\\\"");
}

/* Nobody else notices: neither the socket library nor what the map demands. */
TEST(without_our_own_look_at_names_it_would_pass)
{
    quo_mutant_planted = QUO_MUTANT_CERTIFICATE_OF_ANYBODY;
    struct bed *bed = start(good_proxy, another_node);
    assert_works(bed, 0);
    stop(bed);
    quo_mutant_planted = QUO_MUTANT_NONE;
}

TEST(where_plain_is_taken_bad_certificates_end_nothing)
{
    struct bed *bed = start(taking_plain(good_proxy), taking_plain(another_node));
    assert_works(bed, 2);
    assert_true(has_logged("event=peer.tls_failed"));
    stop(bed);
}

/* Strangers */

static int connect_raw(const struct bed *bed, const char *bytes, size_t len)
{
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    const struct sockaddr_in to = {
        .sin_family = AF_INET,
        .sin_port = htons(bed->map.nodes[0].port),
        .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
    };

    assert_int_equal(connect(fd, (const struct sockaddr *)&to, sizeof to), 0);
    assert_int_equal(send(fd, bytes, len, 0), (ssize_t)len);
    return fd;
}

static bool is_closed(int fd)
{
    char bytes[512];

    return recv(fd, bytes, sizeof bytes, MSG_DONTWAIT) == 0;
}

TEST(half_a_handshake_ends_and_holds_nobody_up)
{
    static const char begun[] = "\x16\x03\x01\x02";
    int strangers[3];

    struct bed *bed = start(good_proxy, good_node);
    TURN_UNTIL(bed, bed->ups == 1);
    strangers[0] = connect_raw(bed, begun, 0);
    strangers[1] = connect_raw(bed, begun, 1);
    strangers[2] = connect_raw(bed, begun, 4);
    assert_works(bed, 0);
    for (int i = 0; i < 3; i++) {
        TURN_UNTIL(bed, is_closed(strangers[i]));
        close(strangers[i]);
    }
    assert_true(has_logged("timed out before TLS stood"));
    TURN_UNTIL(bed, quo_peers_up(bed->peers, 0));
    stop(bed);
}

/* Files */

static void assert_unusable(struct side side, const char *wanted)
{
    char why[256] = "";

    assert_int_equal(make_tls(&side, "unusable", why), QUO_INVALID);
    if (strstr(why, wanted) == NULL)
        fail_msg("%s", why);
}

TEST(what_others_would_refuse_is_refused_at_start)
{
    struct side side = good_node;
    char why[256] = "";

    side.claims = REPLICA + 1;
    assert_unusable(side, "lacks the DNS name \"5f2a90c1d3e47b69\"");
    side = good_node;
    write_files(&side, "mixed");
    write_pem(side.paths[2], stranger.certificate, NULL);
    struct quo_member_tls_options options = {
        .certificate = side.paths[0],
        .key = side.paths[1],
        .authority = side.paths[2],
        .replica = REPLICA,
    };
    assert_int_equal(quo_member_tls_new(&options, &side.tls, why, sizeof why), QUO_INVALID);
    assert_non_null(strstr(why, "unable to get local issuer certificate"));
    options.authority = "/nowhere";
    assert_int_equal(quo_member_tls_new(&options, &side.tls, why, sizeof why), QUO_INVALID);
    assert_string_equal(why, "authority /nowhere: No such file or directory");
}

TEST(files_are_read_again)
{
    struct side side = good_node, other = good_node;
    char why[256] = "";

    side.until = 10 * DAY;
    start_tls(&side, "again");
    const int64_t before = quo_member_tls_earliest_expiry(side.tls);
    struct ssl_ctx_st *context = quo_member_tls_acquire_context(side.tls, true);

    other.from = -2 * DAY;
    other.until = -DAY;
    write_files(&other, "again");
    assert_int_equal(quo_member_tls_reload(side.tls, why, sizeof why), QUO_INVALID);
    assert_non_null(strstr(why, "expired"));
    assert_int_equal(quo_member_tls_earliest_expiry(side.tls), before);
    assert_ptr_equal(SSL_CTX_get0_certificate(context),
                     SSL_CTX_get0_certificate(quo_member_tls_acquire_context(side.tls, true)));
    SSL_CTX_free(context);
    SSL_CTX_free(context);
    other.from = -DAY;
    other.until = 20 * DAY;
    write_files(&other, "again");
    assert_int_equal(quo_member_tls_reload(side.tls, why, sizeof why), QUO_OK);
    assert_true(quo_member_tls_earliest_expiry(side.tls) > before + 9 * DAY);
    quo_member_tls_free(side.tls);
}

static uint32_t count_reminders(void)
{
    uint32_t count = 0;

    for (const char *at = logged(); (at = strstr(at, "event=tls.certificate_ends")) != NULL; at++)
        count++;
    return count;
}

TEST(its_end_is_announced_daily)
{
    struct side side = good_node;

    forget_log();
    side.from = -DAY;
    side.until = 100 * DAY;
    start_tls(&side, "ending");
    const uint64_t end_ms = (uint64_t)quo_member_tls_earliest_expiry(side.tls) * 1000;
    const uint64_t day_ms = DAY * UINT64_C(1000);

    quo_member_tls_warn_of_expiry(side.tls, end_ms - 31 * day_ms);
    assert_int_equal(count_reminders(), 0);
    for (uint64_t hours = 0; hours < 48; hours++)
        quo_member_tls_warn_of_expiry(side.tls, end_ms - 30 * day_ms + hours * day_ms / 24);
    assert_int_equal(count_reminders(), 2);
    assert_true(has_logged("days_left=30"));
    assert_true(has_logged("days_left=29"));
    quo_member_tls_warn_of_expiry(side.tls, end_ms + day_ms);
    assert_true(has_logged("days_left=0"));
    quo_member_tls_free(side.tls);
}

TEST(the_file_is_named_that_ends)
{
    struct side side = good_node;

    forget_log();
    side.from = -DAY;
    side.until = 2000 * DAY; /* later than the authority */
    start_tls(&side, "longer");
    assert_true(has_logged("longer.pem\" subject=\"/CN=longer\""));
    assert_true(has_logged("first=\"/CN=authority\""));
    quo_member_tls_warn_of_expiry(side.tls,
                                  (uint64_t)quo_member_tls_earliest_expiry(side.tls) * 1000);
    assert_true(has_logged("longer.authority\" days_left=0"));
    quo_member_tls_free(side.tls);
}

static int set_up(void **state)
{
    (void)state;
    if (mkdtemp(folder) == NULL)
        return -1;
    authority = sign(NULL, "authority", NULL, -DAY, 1000 * DAY);
    stranger = sign(NULL, "stranger", NULL, -DAY, DAY);
    kept_stderr = dup(STDERR_FILENO);
    log_file = memfd_create("log", MFD_CLOEXEC);
    dup2(log_file, STDERR_FILENO);
    return 0;
}

static int remove_one(const char *path, const struct stat *about, int kind, struct FTW *at)
{
    (void)about;
    (void)kind;
    (void)at;
    return remove(path);
}

static int tear_down(void **state)
{
    (void)state;

    forget_log();
    dup2(kept_stderr, STDERR_FILENO);
    free_signer(&authority);
    free_signer(&stranger);
    return nftw(folder, remove_one, 4, FTW_DEPTH);
}

AROUND_ALL_TESTS(set_up, tear_down);
