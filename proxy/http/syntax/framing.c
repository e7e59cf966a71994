#include "proxy/http/syntax/framing.h"

#include <stdckdint.h>
#include <strings.h>

/* The limit on the bytes of one body's chunk extensions and trailers, which are ignored. */
#define CHUNK_LINES_MAX 16384u

/* The parsers below return the reason for a refusal, or this if there is none. */
static const char *const fine = NULL;

/* Maps each byte allowed in a token to lower case, and all others to 0 (RFC 9110 section 5.6.2). */
static const uint8_t token_bytes[256] = {
    ['!'] = '!', ['#'] = '#', ['$'] = '$', ['%'] = '%', ['&'] = '&', ['\''] = '\'', ['*'] = '*',
    ['+'] = '+', ['-'] = '-', ['.'] = '.', ['^'] = '^', ['_'] = '_', ['`'] = '`',   ['|'] = '|',
    ['~'] = '~', ['0'] = '0', ['1'] = '1', ['2'] = '2', ['3'] = '3', ['4'] = '4',   ['5'] = '5',
    ['6'] = '6', ['7'] = '7', ['8'] = '8', ['9'] = '9', ['A'] = 'a', ['B'] = 'b',   ['C'] = 'c',
    ['D'] = 'd', ['E'] = 'e', ['F'] = 'f', ['G'] = 'g', ['H'] = 'h', ['I'] = 'i',   ['J'] = 'j',
    ['K'] = 'k', ['L'] = 'l', ['M'] = 'm', ['N'] = 'n', ['O'] = 'o', ['P'] = 'p',   ['Q'] = 'q',
    ['R'] = 'r', ['S'] = 's', ['T'] = 't', ['U'] = 'u', ['V'] = 'v', ['W'] = 'w',   ['X'] = 'x',
    ['Y'] = 'y', ['Z'] = 'z', ['a'] = 'a', ['b'] = 'b', ['c'] = 'c', ['d'] = 'd',   ['e'] = 'e',
    ['f'] = 'f', ['g'] = 'g', ['h'] = 'h', ['i'] = 'i', ['j'] = 'j', ['k'] = 'k',   ['l'] = 'l',
    ['m'] = 'm', ['n'] = 'n', ['o'] = 'o', ['p'] = 'p', ['q'] = 'q', ['r'] = 'r',   ['s'] = 's',
    ['t'] = 't', ['u'] = 'u', ['v'] = 'v', ['w'] = 'w', ['x'] = 'x', ['y'] = 'y',   ['z'] = 'z',
};

static bool is_space_or_tab(uint8_t c)
{
    return c == ' ' || c == '\t';
}

/* Returns whether there is a control character other than a tab. It tests eight bytes at a time. */
static bool has_control_char(struct quo_slice text)
{
    const uint64_t ones = UINT64_C(0x0101010101010101), highs = ones * 0x80;
    size_t i = 0;

    for (; i + 8 <= text.len; i += 8) {
        uint64_t word, del;

        memcpy(&word, text.data + i, 8);
        del = word ^ ones * 0x7f;
        if ((((word - ones * 0x20) & ~word) | ((del - ones) & ~del)) & highs)
            break; /* It may be only a tab; the next loop decides. */
    }
    for (; i < text.len; i++) {
        if ((text.data[i] < 0x20 && text.data[i] != '\t') || text.data[i] == 0x7f)
            return true;
    }
    return false;
}

static struct quo_slice trim_whitespace(struct quo_slice text)
{
    while (text.len > 0 && is_space_or_tab(text.data[0]))
        text = quo_slice(text.data + 1, text.len - 1);
    while (text.len > 0 && is_space_or_tab(text.data[text.len - 1]))
        text.len--;
    return text;
}

static bool equals_any_case(struct quo_slice text, const char *lower)
{
    return text.len == strlen(lower) && strncasecmp((const char *)text.data, lower, text.len) == 0;
}

/* Takes the text before the next comma. */
static bool next_comma_item(struct quo_slice *list, struct quo_slice *ret)
{
    const uint8_t *comma;

    if (list->len == 0)
        return false;
    comma = memchr(list->data, ',', list->len);
    *ret = *list;
    if (comma == NULL) {
        *list = quo_slice(NULL, 0);
    } else {
        ret->len = (size_t)(comma - list->data);
        *list = quo_slice(comma + 1, list->len - ret->len - 1);
    }
    *ret = trim_whitespace(*ret);
    return true;
}

/* The request line */

struct quo_slice quo_target_authority(struct quo_slice target)
{
    static const char *const schemes[] = {"http://", "https://"};

    for (size_t i = 0; i < QUO_COUNT(schemes); i++) {
        const size_t begin = strlen(schemes[i]);
        size_t end = begin;

        if (target.len < begin || strncasecmp((const char *)target.data, schemes[i], begin) != 0)
            continue;
        while (end < target.len && memchr("/?#", target.data[end], 3) == NULL)
            end++;
        return quo_slice(target.data + begin, end - begin);
    }
    return quo_slice(NULL, 0);
}

static bool is_valid_host(struct quo_slice text)
{
    for (size_t i = 0; i < text.len; i++) {
        const uint8_t c = text.data[i];

        if (c <= ' ' || c >= 0x7f || strchr("\"#/<>?@\\^`{|}", c) != NULL)
            return false;
    }
    return true;
}

static const char *read_request_line(struct quo_slice line, struct quo_head *ret)
{
    static const char bad_line[] = "The first line is not METHOD TARGET HTTP/1.1.";
    const uint8_t *end = line.data + line.len, *space = memchr(line.data, ' ', line.len);
    const uint8_t *last;

    if (space == NULL || space == line.data)
        return bad_line;
    for (const uint8_t *at = line.data; at < space; at++) {
        if (token_bytes[*at] == 0)
            return "The method holds a character that no method may hold.";
    }
    ret->method = quo_slice(line.data, (size_t)(space - line.data));
    last = memrchr(space, ' ', (size_t)(end - space));
    if (last == space || end - last != 9 || memcmp(last + 1, "HTTP/", 5) != 0)
        return bad_line;
    if (last[6] != '1' || last[7] != '.' || last[8] < '0' || last[8] > '9')
        return "The version is none of HTTP/1.0 and HTTP/1.1.";
    ret->is_11 = last[8] != '0';
    ret->persists = ret->is_11;
    ret->target = quo_slice(space + 1, (size_t)(last - space - 1));
    if (ret->target.len == 0 || memchr(ret->target.data, ' ', ret->target.len) != NULL ||
        memchr(ret->target.data, '\t', ret->target.len) != NULL || has_control_char(ret->target))
        return "The target holds a space or a control character; write it as %20, or %xx.";
    ret->host = quo_target_authority(ret->target);
    if (ret->host.data != NULL && (ret->host.len == 0 || !is_valid_host(ret->host)))
        return "The target is a URL without a host, or with more than a host and a port.";
    return fine;
}

/* Fields that say how the request is sent */

/* The facts gathered from these fields. */
struct framing_fields {
    uint32_t hosts, lengths, encodings;
    bool closes, stays;
};

static const char *parse_host_header(struct quo_slice value, struct framing_fields *seen,
                                     struct quo_head *ret)
{
    if (++seen->hosts > 1)
        return "There are two Host fields.";
    if (!is_valid_host(value))
        return "The Host field is not a host with an optional port.";
    if (ret->host.data == NULL) /* The host in a full URL takes precedence. */
        ret->host = value;
    return fine;
}

static const char *parse_content_length(struct quo_slice value, struct framing_fields *seen,
                                        struct quo_head *ret)
{
    if (++seen->lengths > 1)
        return "There are two Content-Length fields.";
    if (value.len == 0)
        return "Content-Length is empty.";
    ret->has_length = true;
    ret->length = 0;
    for (size_t i = 0; i < value.len; i++) {
        const uint8_t c = value.data[i];

        if (c < '0' || c > '9')
            return "Content-Length is not one decimal number.";
        if (ckd_mul(&ret->length, ret->length, 10) || ckd_add(&ret->length, ret->length, c - '0'))
            ret->length = UINT64_MAX / 10 + 1; /* A further digit will overflow too. */
    }
    return fine;
}

static void parse_connection_header(struct quo_slice list, struct framing_fields *seen)
{
    struct quo_slice option;

    while (next_comma_item(&list, &option)) {
        seen->closes = seen->closes || equals_any_case(option, "close");
        seen->stays = seen->stays || equals_any_case(option, "keep-alive");
    }
}

static void store_header(struct quo_slice name, struct quo_slice value,
                         struct quo_http_header *headers, size_t max, struct quo_head *ret)
{
    if (ret->field_count < max)
        headers[ret->field_count] = (struct quo_http_header){name, value};
    ret->field_count++;
}

static bool is_header_named(struct quo_slice name, const char *lower)
{
    return memcmp(name.data, lower, name.len) == 0;
}

/* `name` is in lower case. */
static const char *parse_header_by_name(struct quo_slice name, struct quo_slice value,
                                        struct quo_http_header *headers, size_t max,
                                        struct framing_fields *seen, struct quo_head *ret)
{
    switch (name.len) {
    case 4:
        if (is_header_named(name, "host"))
            return parse_host_header(value, seen, ret);
        break;
    case 6:
        if (is_header_named(name, "expect")) {
            if (equals_any_case(value, "100-continue"))
                ret->expects_continue = true;
            else
                ret->expects_other = true;
            return fine;
        }
        break;
    case 7:
        if (is_header_named(name, "upgrade"))
            return fine;
        break;
    case 10:
        if (is_header_named(name, "connection"))
            parse_connection_header(value, seen);
        break;
    case 14:
        if (is_header_named(name, "content-length"))
            return parse_content_length(value, seen, ret);
        break;
    case 17:
        if (!is_header_named(name, "transfer-encoding"))
            break;
        if (++seen->encodings > 1 || !equals_any_case(value, "chunked"))
            return "Transfer-Encoding is something other than chunked.";
        ret->is_chunked = true;
        return fine;
    default:
        break;
    }
    store_header(name, value, headers, max, ret);
    return fine;
}

static const char *parse_header_line(uint8_t *line, size_t len, struct quo_slice *ret_name,
                                     struct quo_slice *ret_value)
{
    size_t at = 0;

    if (is_space_or_tab(line[0]))
        return "A header field is folded onto a second line, which is obsolete.";
    for (; at < len && token_bytes[line[at]] != 0; at++)
        line[at] = token_bytes[line[at]];
    if (at < len && is_space_or_tab(line[at]))
        return "There is white space between the name of a header field and its colon.";
    if (at == 0 || at == len || line[at] != ':')
        return "A header field has no name, a name with a character that none may hold, or no "
               "colon.";
    *ret_name = quo_slice(line, at);
    *ret_value = trim_whitespace(quo_slice(line + at + 1, len - at - 1));
    return has_control_char(*ret_value) ? "The value of a header field holds a control character."
                                        : fine;
}

static const char *check_framing_headers(const struct framing_fields *seen, struct quo_head *ret)
{
    if (seen->hosts == 0 && ret->is_11)
        return "There is no Host field, which HTTP/1.1 requires.";
    if (ret->is_chunked && ret->has_length)
        return "There are both Transfer-Encoding and Content-Length.";
    if (ret->is_chunked && !ret->is_11)
        return "There is a Transfer-Encoding in a request of HTTP/1.0.";
    ret->persists = !seen->closes && (ret->is_11 || seen->stays);
    return fine;
}

/* The head */

/* Takes a line without its end, which may be LF alone (RFC 9112 section 2.2). */
static bool next_line(uint8_t **at, const uint8_t *end, uint8_t **ret, size_t *ret_len)
{
    uint8_t *feed = memchr(*at, '\n', (size_t)(end - *at));

    if (feed == NULL)
        return false;
    *ret = *at;
    *ret_len = (size_t)(feed - *at);
    if (*ret_len > 0 && feed[-1] == '\r')
        --*ret_len;
    *at = feed + 1;
    return true;
}

/* Returns false for bytes that cannot begin a request, so that the rest is not waited for. */
static bool may_start_with_method(const uint8_t *bytes, size_t len)
{
    for (size_t i = 0; i < QUO_MIN(len, 64u); i++) {
        if (bytes[i] == ' ')
            return i > 0;
        if (token_bytes[bytes[i]] == 0)
            return false;
    }
    return true;
}

enum quo_framing quo_head_parse(uint8_t *bytes, size_t len, struct quo_http_header *headers,
                                size_t max, struct quo_head *ret, const char **ret_why)
{
    struct framing_fields seen = {0};
    uint8_t *at = bytes, *line;
    size_t line_len;

    *ret = (struct quo_head){.field_count = 0};
    if (len == 0)
        return QUO_FRAMING_MORE;
    *ret_why = "This is not HTTP.";
    if (!may_start_with_method(bytes, len))
        return QUO_FRAMING_BAD;
    if (!next_line(&at, bytes + len, &line, &line_len))
        return QUO_FRAMING_MORE;
    *ret_why = read_request_line(quo_slice(line, line_len), ret);
    while (*ret_why == fine) {
        struct quo_slice name, value;

        if (!next_line(&at, bytes + len, &line, &line_len))
            return QUO_FRAMING_MORE;
        if (line_len == 0) {
            ret->size = (size_t)(at - bytes);
            *ret_why = check_framing_headers(&seen, ret);
            return *ret_why == fine ? QUO_FRAMING_WHOLE : QUO_FRAMING_BAD;
        }
        *ret_why = parse_header_line(line, line_len, &name, &value);
        if (*ret_why == fine)
            *ret_why = parse_header_by_name(name, value, headers, max, &seen, ret);
    }
    return QUO_FRAMING_BAD;
}

bool quo_head_may_be_complete(const uint8_t *bytes, size_t len, size_t known)
{
    const uint8_t *end = bytes + len;
    /* The empty line may have begun in the bytes already seen. */
    const uint8_t *at = bytes + (known > 2 ? known - 2 : 0);

    while ((at = memchr(at, '\n', (size_t)(end - at))) != NULL) {
        at++;
        if (at < end && (*at == '\n' || (*at == '\r' && at + 1 < end && at[1] == '\n')))
            return true;
    }
    return false;
}

/* Chunks are parsed strictly. Parsers that forgave a missing CR, or misread an extension, have let
 * through requests that others did not see. */

enum chunk_state {
    CHUNK_SIZE = 0,
    CHUNK_BLANK,     /* After the size. */
    CHUNK_EXTENSION, /* After a semicolon. */
    CHUNK_SIZE_LF,
    CHUNK_CONTENT,
    CHUNK_CONTENT_CR,
    CHUNK_CONTENT_LF,
    CHUNK_TRAILER, /* At the beginning of a line. */
    CHUNK_TRAILER_LINE,
    CHUNK_TRAILER_LF,
    CHUNK_LAST_LF,
};

static const char bad_size[] = "A chunk does not begin with its size in hexadecimal digits.";
static const char bad_end[] = "A line of a chunk does not end with CR and LF.";

static const char *parse_chunk_size_byte(struct quo_chunks *chunks, uint8_t c)
{
    const int digit = quo_hex_digit(c);

    if (digit >= 0) {
        if (++chunks->digits > 15)
            return "A chunk is longer than any may be.";
        chunks->left = chunks->left << 4 | (uint64_t)digit;
        return fine;
    }
    if (chunks->digits == 0)
        return bad_size;
    if (c == '\r')
        chunks->state = CHUNK_SIZE_LF;
    else if (c == ';')
        chunks->state = CHUNK_EXTENSION;
    else if (is_space_or_tab(c))
        chunks->state = CHUNK_BLANK;
    else
        return bad_size;
    return fine;
}

static const char *expect_byte(struct quo_chunks *chunks, uint8_t c, char wanted,
                               enum chunk_state next)
{
    chunks->state = (uint8_t)next;
    return c == (uint8_t)wanted ? fine : bad_end;
}

/* Skips a byte of an extension or a trailer field. */
static const char *skip_extension_byte(struct quo_chunks *chunks, uint8_t c, enum chunk_state at_cr)
{
    if (++chunks->line_size > CHUNK_LINES_MAX)
        return "The chunk extensions and trailer fields are too long.";
    if (c == '\r')
        chunks->state = (uint8_t)at_cr;
    return c == '\r' || c == '\t' || (c >= 0x20 && c != 0x7f) ? fine : bad_end;
}

/* Parses a byte that is not content. */
static const char *parse_chunk_framing_byte(struct quo_chunks *chunks, uint8_t c)
{
    switch ((enum chunk_state)chunks->state) {
    case CHUNK_SIZE:
        return parse_chunk_size_byte(chunks, c);
    case CHUNK_BLANK:
        if (c == ';')
            chunks->state = CHUNK_EXTENSION;
        return c == ';' || is_space_or_tab(c) ? fine : bad_size;
    case CHUNK_EXTENSION:
        return skip_extension_byte(chunks, c, CHUNK_SIZE_LF);
    case CHUNK_SIZE_LF:
        chunks->digits = 0;
        return expect_byte(chunks, c, '\n', chunks->left > 0 ? CHUNK_CONTENT : CHUNK_TRAILER);
    case CHUNK_CONTENT_CR:
        return expect_byte(chunks, c, '\r', CHUNK_CONTENT_LF);
    case CHUNK_CONTENT_LF:
        return expect_byte(chunks, c, '\n', CHUNK_SIZE);
    case CHUNK_TRAILER:
        chunks->state = CHUNK_TRAILER_LINE;
        return skip_extension_byte(chunks, c, CHUNK_LAST_LF);
    case CHUNK_TRAILER_LINE:
        return skip_extension_byte(chunks, c, CHUNK_TRAILER_LF);
    case CHUNK_TRAILER_LF:
        return expect_byte(chunks, c, '\n', CHUNK_TRAILER);
    case CHUNK_CONTENT:
    case CHUNK_LAST_LF:
        break;
    }
    QUO_UNREACHABLE();
}

enum quo_framing quo_chunks_decode(struct quo_chunks *chunks, uint8_t *bytes, size_t len,
                                   size_t *ret_content, size_t *ret_taken, const char **ret_why)
{
    size_t from = 0, to = 0;

    *ret_why = fine;
    while (from < len) {
        if (chunks->state == CHUNK_CONTENT) {
            const size_t piece = (size_t)QUO_MIN(chunks->left, (uint64_t)(len - from));

            memmove(bytes + to, bytes + from, piece);
            to += piece;
            from += piece;
            chunks->left -= piece;
            if (chunks->left == 0)
                chunks->state = CHUNK_CONTENT_CR;
            continue;
        }
        if (chunks->state == CHUNK_LAST_LF) {
            *ret_why = bytes[from] == '\n' ? fine : bad_end;
            *ret_content = to;
            *ret_taken = from + 1;
            return *ret_why == fine ? QUO_FRAMING_WHOLE : QUO_FRAMING_BAD;
        }
        *ret_why = parse_chunk_framing_byte(chunks, bytes[from++]);
        if (*ret_why != fine)
            return QUO_FRAMING_BAD;
    }
    *ret_content = to;
    *ret_taken = from;
    return QUO_FRAMING_MORE;
}
