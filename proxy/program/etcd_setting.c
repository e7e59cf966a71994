#include "proxy/program/etcd_setting.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "proxy/program/settings.h"
#include "quorate/exposure.h"
#include "quorate/tls.h"

#define WHY_MAX 256u

static struct quo_proxy_settings *const settings = &quo_proxy_settings;

static void refuse_useless(const struct quo_program *program, const char *name, const char *value)
{
    if (value[0] != '\0')
        quo_program_refuse_setting(program, name, "is of no use without etcd.endpoints");
}

static void refuse_half(const struct quo_program *program, const char *name, const char *value,
                        const char *other_name, const char *other)
{
    if (value[0] != '\0' && other[0] == '\0')
        quo_program_refuse_setting(program, name, "needs %s", other_name);
    if (value[0] == '\0' && other[0] != '\0')
        quo_program_refuse_setting(program, other_name, "needs %s", name);
}

static void check_files(const struct quo_program *program, const struct quo_etcd_options *options)
{
    const struct quo_tls_client_files files = {
        .certificate = options->certificate, .key = options->key, .authority = options->authority};
    char why[WHY_MAX];

    if (options->password_file[0] != '\0' && access(options->password_file, R_OK) != 0)
        quo_program_refuse_setting(program, "etcd.password_file", "%s: %s", options->password_file,
                                   strerror(errno));
    if ((files.certificate[0] != '\0' || files.authority[0] != '\0') &&
        quo_tls_check_client(&files, why, sizeof why) != QUO_OK)
        quo_fail("etcd: %s", why);
}

struct quo_etcd *quo_proxy_read_etcd(const struct quo_program *program, uint64_t cluster)
{
    const struct quo_etcd_options options = {
        .endpoints = settings->etcd_endpoints,
        .user = settings->etcd_user,
        .password_file = settings->etcd_password_file,
        .authority = settings->etcd_authority,
        .certificate = settings->etcd_certificate,
        .key = settings->etcd_key,
        .cluster = cluster,
    };
    struct quo_etcd *etcd;
    char why[WHY_MAX];

    if (options.endpoints[0] == '\0') {
        refuse_useless(program, "etcd.user", options.user);
        refuse_useless(program, "etcd.password_file", options.password_file);
        refuse_useless(program, "etcd.authority", options.authority);
        refuse_useless(program, "etcd.certificate", options.certificate);
        refuse_useless(program, "etcd.key", options.key);
        return NULL;
    }
    refuse_half(program, "etcd.user", options.user, "etcd.password_file", options.password_file);
    refuse_half(program, "etcd.certificate", options.certificate, "etcd.key", options.key);
    check_files(program, &options);
    if (quo_etcd_new(&options, &etcd, why, sizeof why) != QUO_OK)
        quo_program_refuse_setting(program, "etcd.endpoints", "%s", why);
    quo_warn_of_readable(options.password_file, "the password for etcd");
    quo_warn_of_readable(options.key, "the key of the certificate for etcd");
    return etcd;
}
