# Completion for bash of quorate, quorate-node and quorate-proxy. Options and commands are taken from
# what the program's --help says, so they are those of the installed release.

# Namespaces and keys are listed by the cluster that the line or the environment names.
_quorate_keys() {
    local word=${COMP_WORDS[COMP_CWORD]} name at
    local -a words=() options=() names=()
    # Bash splits COMP_WORDS at the colons of a URL as well.
    read -ra words <<<"${COMP_LINE:0:COMP_POINT}"
    for ((at = 1; at + 1 < ${#words[@]}; at++)); do
        case ${words[at]} in
        --url | --header | -H | --cacert | --cert | --key) options+=("${words[@]:at:2}") ;;
        --url=* | --header=* | --cacert=* | --cert=* | --key=*) options+=("${words[at]}") ;;
        esac
    done
    [[ $word != */* ]] || options+=(-- "$word")
    mapfile -t names < <("$1" ls --timeout 3 --limit 200 "${options[@]}" 2>/dev/null)
    for name in "${names[@]}"; do
        [[ $name != "$word"* ]] || COMPREPLY+=("$(printf %q "$name")")
    done
    [[ $word = */* ]] || compopt -o nospace 2>/dev/null
}

_quorate() {
    local word=${COMP_WORDS[COMP_CWORD]} given help commands names='s/^    ([a-z][a-z-]*)  .*/\1/p'
    local -a path=()
    COMPREPLY=()
    case ${COMP_WORDS[COMP_CWORD - 1]} in
    --config | --map | --data | --cacert | --cert | --key | --file | -c | -m | -d)
        compopt -o default 2>/dev/null
        return
        ;;
    esac
    help=$("$1" --help 2>/dev/null) || return 0
    commands=" $(sed -nE "$names" <<<"$help" | tr '\n' ' ')"
    for given in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
        if [[ -n $given && $commands = *" $given "* ]]; then
            path+=("$given") # which may have commands of its own
            help=$("$1" "${path[@]}" --help 2>/dev/null)
            commands=" $(sed -nE "$names" <<<"$help" | tr '\n' ' ')"
        fi
    done
    given=${COMP_WORDS[COMP_CWORD - 1]}
    if [[ $word != -* && $help = *NAMESPACE/* && " ${path[*]} --prefix " = *" $given "* ]]; then
        _quorate_keys "$1"
        return 0
    fi
    [[ $word != -* ]] || commands=$(grep -oE -- '--[a-z][a-z-]*' <<<"$help")
    mapfile -t COMPREPLY < <(compgen -W "$commands" -- "$word")
    # Behind a command there may be files.
    [ ${#COMPREPLY[@]} -gt 0 ] || compopt -o default 2>/dev/null
}
complete -F _quorate quorate quorate-node quorate-proxy
