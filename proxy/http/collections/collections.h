/* Timelines and sets: request.c parses, collections.c begins a job of proxy/collections/, and
 * answer.c answers. merge.c does all three for merged pages, and copy.c for copies. */
#ifndef QUORATE_HTTP_COLLECTIONS_COLLECTIONS_H
#define QUORATE_HTTP_COLLECTIONS_COLLECTIONS_H

#include "proxy/collections/set.h"
#include "proxy/collections/timeline.h"
#include "proxy/http/common/answer.h"
#include "proxy/http/common/write_json.h"

/* Parsing requests for timelines and sets is pure. */

/* This is the handler's `parse` function. It leaves the elements of :add and :remove in the body.
 */
bool quo_collection_request_parse(struct quo_parsed *ret, struct quo_problem *problem);

/* Parses the namespace, the name, and the entry or element if the route has one. */
bool quo_collection_parse_path(struct quo_parsed *ret, struct quo_problem *problem);
/* Writes to timelines and sets take no conditions, and only appends take an Idempotency-Key. */
bool quo_collection_check_write_headers(struct quo_parsed *ret, struct quo_problem *problem);
/* Sets the consistency of a write whose options and headers are parsed. */
bool quo_collection_set_write_consistency(struct quo_parsed *ret, struct quo_problem *problem);

/* Parses where a page starts, how many items it has, and how it shows values. The only cursor that
 * it reads is a set's. */
bool quo_collection_parse_paging(const struct quo_query_string *query, struct quo_parsed *ret,
                                 struct quo_problem *problem);

/* The body that adds elements to a set, or removes them:
 *
 *   {"elements": ["ada", "grace"]}
 *
 * Pure, but that the JSON library allocates.
 */

/* Reads a JSON object whose one member, `elements`, is an array of 1 to QUO_ELEMENTS_MAX strings of
 * 1 to QUO_ELEMENT_MAX bytes. Writes each as be16 length | bytes to `out`, which has room for
 * body.len bytes: more than a string takes as JSON.
 * Returns true with the number of strings and of bytes written, or false with the problem. */
bool quo_set_body_parse(struct quo_slice body, uint8_t *out, uint32_t *ret_count, size_t *ret_len,
                        struct quo_problem *problem);

/* The answers to requests for timelines and sets. Pure, but for the JSON library's memory.
 */

/* Each makes a complete answer. `of` needs no response. A long body is written to `body`. */
void quo_answer_for_append(const struct quo_answer_case *of,
                           const struct quo_append_answer *appended, struct quo_answer *ret);
void quo_answer_for_timeline_entry(const struct quo_answer_case *of,
                                   const struct quo_response *response, struct quo_answer *ret);
void quo_answer_for_timeline_page(const struct quo_answer_case *of,
                                  const struct quo_page_answer *page, struct quo_text *body,
                                  struct quo_answer *ret);
void quo_answer_for_set_change(const struct quo_answer_case *of,
                               const struct quo_set_changed *changed, struct quo_answer *ret);
void quo_answer_for_set_listing(const struct quo_answer_case *of, const struct quo_set_list *list,
                                struct quo_text *body, struct quo_answer *ret);
void quo_answer_for_set_element(const struct quo_answer_case *of, const struct quo_set_list *list,
                                struct quo_text *body, struct quo_answer *ret);

/* Writes an entry of a page, with the name of its timeline unless that is empty. */
void quo_timeline_put_entry(struct quo_json_writer *w, struct quo_slice name,
                            const struct quo_page_entry *entry, bool as_bytes);
/* Ends the document of a page with `complete-before`, and makes it the answer's body. */
void quo_timeline_finish_page(struct quo_json_writer *w, struct quo_version sealed,
                              struct quo_answer *ret);

/* Returns whether a page with the verdict FOUND differs from the one whose ETag the client sent. */
bool quo_timeline_is_new_to_client(const struct quo_operation *operation,
                                   const struct quo_page_answer *page);
/* Returns whether a set, or the element that the operation's route names, differs from the one
 * whose ETag the client sent. */
bool quo_set_is_new_to_client(const struct quo_operation *operation,
                              const struct quo_set_list *list);

#endif
