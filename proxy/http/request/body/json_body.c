#include "proxy/http/request/body/json_body.h"

#include "proxy/text/json/text.h"

bool quo_json_body_check(struct quo_slice text, const char *what, struct quo_problem *problem)
{
    char quoted[QUO_PROBLEM_QUOTE_MAX];
    struct quo_json_fault fault;

    if (quo_json_text_check(text, &fault))
        return true;
    if (fault.name.len > 0)
        quo_problem_set(problem, QUO_PROBLEM_BAD_BODY,
                        "The %s is not valid: at byte %zu, in the member %s, stands %s.", what,
                        fault.at, quo_problem_quote(fault.name, quoted), fault.what);
    else
        quo_problem_set(problem, QUO_PROBLEM_BAD_BODY,
                        "The %s is not valid: at byte %zu stands %s.", what, fault.at, fault.what);
    return false;
}

bool quo_json_body_read(struct quo_slice text, const struct quo_json_form *form,
                        const yajl_callbacks *callbacks, void *context, struct quo_problem *problem)
{
    const struct quo_slice document = quo_json_text(text);
    yajl_handle handle;
    yajl_status status;

    if (!quo_json_body_check(text, form->what, problem))
        return false;
    handle = yajl_alloc(callbacks, NULL, context);
    if (handle == NULL) {
        quo_problem_set(problem, QUO_PROBLEM_OVERLOADED, "Out of memory.");
        return false;
    }
    status = yajl_parse(handle, document.data, document.len);
    if (status == yajl_status_ok)
        status = yajl_complete_parse(handle);
    yajl_free(handle);
    if (status == yajl_status_error)
        quo_problem_set(problem, QUO_PROBLEM_BAD_BODY, "The %s is not valid: %s.", form->what,
                        form->wanted);
    return status == yajl_status_ok;
}
