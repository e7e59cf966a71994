/* Computes SHA-256 with OpenSSL. */
#include <openssl/evp.h>
#include <pthread.h>

#include "quorate/sha256.h"

/* The algorithm is cached, because looking it up takes three times as long as using it. */
static EVP_MD *algorithm;

static void cache_sha256_algorithm(void)
{
    algorithm = EVP_MD_fetch(NULL, "SHA2-256", NULL);
}

bool quo_sha256(struct quo_slice bytes, uint8_t out[QUO_SHA256_SIZE])
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, cache_sha256_algorithm);
    return algorithm != NULL && EVP_Digest(bytes.data, bytes.len, out, NULL, algorithm, NULL) == 1;
}
