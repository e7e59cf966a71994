/* Whose web pages may use the API: the setting cors_origins (Fetch standard, "CORS protocol").
 *
 * Pure.
 */
#ifndef QUORATE_HTTP_COMMON_CORS_H
#define QUORATE_HTTP_COMMON_CORS_H

#include "proxy/http/common/problem.h"
#include "proxy/http/syntax/headers.h"
#include "quorate/limits.h"
#include "quorate/status.h"

/* Zero-initialise: none. */
struct quo_origins {
    uint32_t count;
    struct quo_slice at[QUO_ORIGINS_MAX]; /* in `text` */
    char text[QUO_ORIGINS_TEXT_MAX];
};

/* Reads origins with commas or spaces between them, each as browsers write it but for capital
 * letters: "https://app.example.com, http://localhost:3000". Returns QUO_OK; QUO_INVALID with
 * "'ORIGIN' ...", what is wrong and what to do, in why (NUL-terminated, cut to fit). */
enum quo_status quo_origins_parse(const char *text, struct quo_origins *ret, char *why,
                                  size_t why_size);

/* Returns the origin of the page that has sent a request, if it is one of request->origins, and for
 * as long as these are there; otherwise an empty one. */
struct quo_slice quo_origins_of_page(const struct quo_http_request *request);

/* Writes that a web page has a visitor's browser send, while the visitor means something else
 * (CSRF). The proxy knows no users: anybody who reaches it may write, and a browser inside reaches
 * it for pages outside.
 *
 * A browser says with Sec-Fetch-Site whose page it was (W3C Fetch Metadata):
 *
 *   same-origin, none   the API's own, or nobody's: let through
 *   cross-site          refused
 *   same-site           a page of the same host on another port, or of a sibling domain, which may
 *                       be anybody's: refused if the browser sends the request without asking.
 *                       Other requests it announces first (CORS preflight), and the proxy does
 *                       not agree: if one comes, something in front of the proxy has.
 *
 * To plain http:// on other hosts than localhost browsers send no Sec-Fetch-Site. There Origin has
 * to be that of the request's Host, for requests that are sent without asking.
 *
 * Pages of the origins that the request names in `origins` may write, and the proxy agrees.
 *
 * Programs send neither header. Pure.
 */

/* Whether a write may be carried out. Returns false with CROSS_SITE. */
bool quo_cross_site_check(const struct quo_http_request *request, struct quo_problem *problem);

#endif
