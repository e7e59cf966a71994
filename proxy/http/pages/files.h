/* Files that are part of the program. */
#ifndef QUORATE_HTTP_PAGES_FILES_H
#define QUORATE_HTTP_PAGES_FILES_H

#include "quorate/base.h"

/* What a browser is shown at the root: the files in proxy/http/pages/browser, as they were when the
 * program was built. */

#define QUO_PAGE_POLICY_MAX 384u

struct quo_slice quo_page(void);
/* Writes its Content-Security-Policy: only the script and the styles that it has itself are run,
 * which are named by their SHA-256, and it speaks to nobody but this proxy. Returns false when out
 * of memory. */
bool quo_page_policy(char out[QUO_PAGE_POLICY_MAX]);

/* api/http/openapi.yaml, byte for byte, as it was when the program was built. */

struct quo_slice quo_openapi(void);

#endif
