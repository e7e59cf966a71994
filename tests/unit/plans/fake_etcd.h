/* A small etcd on loopback, with the ways of the real one's JSON gateway: what is false or empty is
 * left out of its answers. Before it stands an endpoint that takes no connections. */
#ifndef QUORATE_TESTS_PLANS_FAKE_ETCD_H
#define QUORATE_TESTS_PLANS_FAKE_ETCD_H

#include <arpa/inet.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <unistd.h>

#include "quorate/metrics.h"
#include "tests/support/test.h"

#define FAKE_ETCD_ROOM (4u * 1024 * 1024)
/* As etcd 3.4 says it. */
#define FAKE_ETCD_FULL                                                                             \
    "{\"error\":\"etcdserver: mvcc: database space exceeded\","                                    \
    "\"message\":\"etcdserver: mvcc: database space exceeded\",\"code\":8}"

struct fake_etcd {
    int listener, deaf;
    char endpoints[100];
    pthread_t thread;
    _Atomic int lost;     /* requests that are still to be done and not answered */
    _Atomic int token;    /* that is good; 0: nobody is asked for one */
    _Atomic int requests; /* that have come */
    _Atomic int full;     /* at its quota: 1: it does the next change and refuses it, and goes on
                           * to 2: it refuses all */
    _Atomic bool is_restored; /* from a snapshot: it does not answer who shows another token */
    /* The thread's own: */
    int revision;
    struct {
        char key[100], *value; /* in base64, as they came */
        int revision;
    } values[2];
    char *request;
    struct quo_text answer;
};

/* Copies what follows `name` up to the next quotation mark. Returns NULL if it is not there. */
static inline char *fake_etcd_find(const char *text, const char *name)
{
    const char *at = strstr(text, name);

    return at != NULL ? strndup(at + strlen(name), strcspn(at + strlen(name), "\"")) : NULL;
}

static inline int fake_etcd_number(const char *text)
{
    return text != NULL ? (int)strtol(text, NULL, 10) : 0;
}

static inline void fake_etcd_kv(struct fake_etcd *etcd, bool is_txn, const char *body)
{
    char *key = fake_etcd_find(body, "\"key\":\"");
    char *wanted = fake_etcd_find(body, "\"mod_revision\":\"");
    char *value = fake_etcd_find(body, "\"value\":\"");
    struct quo_text *answer = &etcd->answer;
    int i = 0;

    while (etcd->values[i].key[0] != '\0' && strcmp(etcd->values[i].key, key) != 0)
        i++;
    if (is_txn && fake_etcd_number(wanted) == etcd->values[i].revision) {
        snprintf(etcd->values[i].key, sizeof etcd->values[i].key, "%s", key);
        free(etcd->values[i].value);
        etcd->values[i].value = value;
        value = NULL;
        etcd->values[i].revision = ++etcd->revision;
        quo_text_add(answer, "{\"header\":{\"revision\":\"%d\"},\"succeeded\":true}",
                     etcd->revision);
    } else {
        quo_text_add(answer, "{\"header\":{\"revision\":\"%d\"}%s", etcd->revision,
                     is_txn ? ",\"responses\":[{\"response_range\":{\"header\":{}" : "");
        if (etcd->values[i].revision != 0) {
            quo_text_add(answer, ",\"count\":\"1\",\"kvs\":[{\"mod_revision\":\"%d\",\"value\":\"",
                         etcd->values[i].revision);
            quo_text_append(answer, etcd->values[i].value, strlen(etcd->values[i].value));
            quo_text_add(answer, "\"}]");
        }
        quo_text_add(answer, is_txn ? "}}]}" : "}");
    }
    free(key);
    free(wanted);
    free(value);
}

/* Returns the status of the answer. */
static inline int fake_etcd_answer(struct fake_etcd *etcd, const char *body)
{
    char token[64];

    snprintf(token, sizeof token, "Authorization: token.%d\r\n", etcd->token);
    if (strstr(etcd->request, "/v3/auth/authenticate") != NULL) {
        if (strcmp(body, "{\"name\":\"ops\",\"password\":\"a \\\"b\\\"\"}") != 0) {
            quo_text_add(&etcd->answer, "{\"error\":\"authentication failed\",\"code\":3}");
            return 400;
        }
        quo_text_add(&etcd->answer, "{\"header\":{},\"token\":\"token.%d\"}", etcd->token);
        return 200;
    }
    if (etcd->is_restored && strstr(etcd->request, token) == NULL) {
        etcd->lost++;
        return 0;
    }
    if (etcd->token != 0 && strstr(etcd->request, token) == NULL) {
        quo_text_add(&etcd->answer, "{\"error\":\"etcdserver: invalid auth token\",\"code\":16}");
        return 401;
    }
    const bool is_txn = strstr(etcd->request, "/v3/kv/txn") != NULL;
    if (!is_txn || etcd->full != 2)
        fake_etcd_kv(etcd, is_txn, body);
    if (!is_txn || etcd->full == 0)
        return 200;
    etcd->full = 2;
    etcd->answer.size = 0;
    quo_text_add(&etcd->answer, "%s", FAKE_ETCD_FULL);
    return 429;
}

static inline void fake_etcd_serve(struct fake_etcd *etcd, int fd)
{
    size_t len = 0, wanted = 1;
    char head[100];
    ssize_t got;

    while (len < wanted && (got = read(fd, etcd->request + len, FAKE_ETCD_ROOM - len - 1)) > 0) {
        len += (size_t)got;
        etcd->request[len] = '\0';
        const char *end = strstr(etcd->request, "\r\n\r\n");
        const char *length = strstr(etcd->request, "Content-Length: ");
        wanted = end != NULL
                     ? (size_t)(end + 4 - etcd->request) + (size_t)fake_etcd_number(length + 16)
                     : len + 1;
    }
    if (len < wanted)
        return;
    etcd->requests++;
    etcd->answer.size = 0;
    const int status = fake_etcd_answer(etcd, strstr(etcd->request, "\r\n\r\n") + 4);
    if (etcd->lost > 0) {
        etcd->lost--;
        return;
    }
    snprintf(head, sizeof head, "HTTP/1.1 %d X\r\nContent-Length: %zu\r\n\r\n", status,
             etcd->answer.size);
    if (write(fd, head, strlen(head)) > 0 && write(fd, etcd->answer.data, etcd->answer.size) < 0)
        perror("write");
}

static inline void *fake_etcd_run(void *context)
{
    struct fake_etcd *etcd = context;
    int fd;

    while ((fd = accept(etcd->listener, NULL, NULL)) >= 0) {
        fake_etcd_serve(etcd, fd);
        close(fd);
    }
    return NULL;
}

static inline int fake_etcd_bind(int *ret_port)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof address;
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    /* NOLINTNEXTLINE(clang-analyzer-unix.StdCLibraryFunctions): it fails if socket() has. */
    assert_int_equal(bind(fd, (struct sockaddr *)&address, size), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &size), 0);
    *ret_port = ntohs(address.sin_port);
    return fd;
}

static inline void fake_etcd_start(struct fake_etcd *etcd)
{
    int deaf, port;

    memset(etcd, 0, sizeof *etcd);
    etcd->deaf = fake_etcd_bind(&deaf);
    etcd->listener = fake_etcd_bind(&port);
    snprintf(etcd->endpoints, sizeof etcd->endpoints, "http://127.0.0.1:%d, http://127.0.0.1:%d/",
             deaf, port);
    etcd->request = malloc(FAKE_ETCD_ROOM);
    assert_int_equal(listen(etcd->listener, 16), 0);
    assert_int_equal(pthread_create(&etcd->thread, NULL, fake_etcd_run, etcd), 0);
}

static inline void fake_etcd_stop(struct fake_etcd *etcd)
{
    shutdown(etcd->listener, SHUT_RDWR);
    pthread_join(etcd->thread, NULL);
    close(etcd->listener);
    close(etcd->deaf);
    for (int i = 0; i < 2; i++)
        free(etcd->values[i].value);
    free(etcd->request);
    quo_text_free(&etcd->answer);
}

#endif
