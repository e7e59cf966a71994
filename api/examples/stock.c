/* A client with only libcurl; ../docs/reference/other-languages.md explains it. */
#include <curl/curl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char *const proxies[] = {"http://127.0.0.1:8080", "http://127.0.0.1:8081"};
#define PROXIES (sizeof proxies / sizeof proxies[0])

struct answer {
    long status;
    size_t size;
    char body[4096];
};

/* What does not fit ends the transfer. */
static size_t take_body(char *bytes, size_t one, size_t size, void *context)
{
    struct answer *answer = context;

    if (one * size >= sizeof answer->body - answer->size)
        return 0;
    memcpy(answer->body + answer->size, bytes, size);
    answer->size += size;
    answer->body[answer->size] = 0;
    return size;
}

static bool is_final(const struct answer *answer)
{
    const long status = answer->status;

    if (status == 409)
        return strstr(answer->body, "/problems/contention") == NULL;
    return status != 429 && (status < 500 || status == 501 || status > 504);
}

static const char *new_key(char header[64])
{
    unsigned long long random[2];

    if (getentropy(random, sizeof random) != 0)
        exit(1);
    snprintf(header, 64, "Idempotency-Key: \"%016llx%016llx\"", random[0], random[1]);
    return header;
}

static void send_request(CURL *curl, const char *method, const char *path, const char *body,
                         const char *key, struct answer *ret)
{
    struct curl_slist *headers = curl_slist_append(NULL, "Content-Type: text/plain");
    const bool is_repeatable = key != NULL || strcmp(method, "GET") == 0;
    bool may_resend = true;
    static unsigned current;
    char url[512];

    if (key != NULL)
        headers = curl_slist_append(headers, key);
    curl_easy_reset(curl);
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(curl, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
    curl_easy_setopt(curl, CURLOPT_XOAUTH2_BEARER, getenv("QUORATE_TOKEN"));
    if (getenv("SSL_CERT_FILE") != NULL)
        curl_easy_setopt(curl, CURLOPT_CAINFO, getenv("SSL_CERT_FILE"));
    if (body != NULL)
        curl_easy_setopt(curl, CURLOPT_POSTFIELDS, body);
    curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, method);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, take_body);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, ret);
    curl_easy_setopt(curl, CURLOPT_TIMEOUT, 5L);
    /* If a connection breaks that it has used before, libcurl itself resends the request. */
    curl_easy_setopt(curl, CURLOPT_FRESH_CONNECT, (long)!is_repeatable);
    for (unsigned attempt = 0; attempt < 20 && may_resend; attempt++) {
        *ret = (struct answer){0};
        snprintf(url, sizeof url, "%s%s", proxies[current], path);
        curl_easy_setopt(curl, CURLOPT_URL, url);
        const CURLcode result = curl_easy_perform(curl);
        if (result == CURLE_OK) {
            curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &ret->status);
            if (is_final(ret)) {
                curl_slist_free_all(headers);
                return;
            }
        }
        may_resend = is_repeatable || result == CURLE_COULDNT_CONNECT ||
                     strstr(ret->body, "\"not-applied\"") != NULL;
        current = (current + 1) % PROXIES;
        usleep(50000 * attempt);
    }
    fprintf(stderr, "unknown outcome of %s %s, %s\n", method, path, key != NULL ? key : "no key");
    exit(1);
}

int main(void)
{
    struct answer answer;
    char key[64];
    CURL *curl = curl_easy_init();

    if (curl == NULL)
        return 1;
    send_request(curl, "PUT", "/v1/kv/bank/k", "one", new_key(key), &answer);
    printf("%ld\n", answer.status);
    send_request(curl, "GET", "/v1/kv/bank/k", NULL, NULL, &answer);
    printf("%s\n", answer.body);
    send_request(curl, "POST", "/v1/counters/bank/stock:add", "{\"by\": -1, \"min\": 0}", new_key(key), &answer);
    printf("%s", answer.body);
    send_request(curl, "POST", "/v1/sets/social/buyers:add", "{\"elements\": [\"ada\"]}", NULL, &answer);
    printf("%s", answer.body);
    curl_easy_cleanup(curl);
}
