/* Files that are part of the program. */
#ifndef QUORATE_HTTP_PAGES_FILES_H
#define QUORATE_HTTP_PAGES_FILES_H

#include "proxy/http/common/cors.h"

/* The page that browsers get at the root is built into the program from the files in
 * proxy/http/pages/browser. */

#define QUO_PAGE_POLICY_MAX (384u + QUO_PAGE_REMOTE_MAX)

struct quo_slice quo_index_page_html(void);
/* Writes the page's Content-Security-Policy. It allows only the page's own script and styles, named
 * by their SHA-256, and connections only to this proxy and to `remote`, which may be empty. Returns
 * false when out of memory. */
bool quo_page_make_security_policy(struct quo_slice remote, char out[QUO_PAGE_POLICY_MAX]);

/* api/http/openapi.yaml, byte for byte, as it was when the program was built. */

struct quo_slice quo_openapi_document(void);

#endif
