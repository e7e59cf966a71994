# Completion for bash of quorate, quorate-node and quorate-proxy. Options and commands are taken from
# what the program's --help says, so they are those of the installed release.

# Splits a line into the caller's array `words`, without quotes and escapes; `quote` is one that is
# still open. COMP_WORDS will not do: it keeps them, and also splits at each : and = of a key or URL.
_quorate_split() {
    local at letter word='' has_word=''
    words=() quote=''
    for ((at = 0; at < ${#1}; at++)); do
        letter=${1:at:1}
        if [[ $letter = \\ && (-z $quote || ($quote = \" && ${1:at+1:1} = [\"\$\`\\])) ]]; then
            at=$((at + 1))
            word+=${1:at:1}
        elif [[ $letter = "$quote" ]]; then
            quote=''
        elif [[ -z $quote && $letter = [\'\"] ]]; then
            quote=$letter
        elif [[ -z $quote && $letter = [[:space:]] ]]; then
            [[ -z $has_word ]] || words+=("$word")
            word='' has_word=''
            continue
        else
            word+=$letter
        fi
        has_word=1
    done
    words+=("$word")
}

# Offers the namespaces or keys that begin with $2, from the cluster that the options in $4... or the
# environment name. Bash replaces only $3, the end of the word as it was typed.
_quorate_keys() {
    local line=${COMP_LINE:0:COMP_POINT} name quote
    local -a words names options=("${@:4}")
    [[ $2 != */* ]] || options+=(-- "$2")
    mapfile -t names < <("$1" ls --timeout 3 --limit 200 "${options[@]}" 2>/dev/null)
    _quorate_split "${line%"$3"}"
    for name in "${names[@]}"; do
        [[ $name = "$2"* ]] || continue
        name=${name#"${words[-1]}"}
        case $quote in
        \') name=${name//\'/\'\\\'\'} ;;
        \") name=$(sed -E 's/["$`\\]/\\&/g; s/!/"\\!""/g' <<<"$name") ;;
        *) [[ -z $name ]] || printf -v name %q "$name" ;;
        esac
        COMPREPLY+=("$name")
    done
    [[ $2 = */* ]] || compopt -o nospace 2>/dev/null
}

_quorate() {
    local word given help commands quote at option='' is_literal='' arguments=0
    local list_commands='s/^    ([a-z][a-z-]*)  .*/\1/p'
    local connection='^(--(url|header|cacert|cert|key)|-H)(=|$)'
    local -a words path=() options=()
    COMPREPLY=()
    _quorate_split "${COMP_LINE:0:COMP_POINT}"
    word=${words[-1]}
    help=$("$1" --help 2>/dev/null) || return 0
    commands=" $(sed -nE "$list_commands" <<<"$help" | tr '\n' ' ')"
    for ((at = 1; at + 1 < ${#words[@]}; at++)); do
        given=${words[at]}
        if [[ -n $option ]]; then # and this word is its value
            [[ ! $option =~ $connection ]] || options+=("$option" "$given")
            option=''
        elif [[ -z $is_literal && $given = -- ]]; then
            is_literal=1
        elif [[ -z $is_literal && $given = -* ]]; then
            [[ $given != *=* || ! $given =~ $connection ]] || options+=("$given")
            [[ ! $help =~ [[\ ]"$given"(,\ --?[A-Za-z-]+)?\ [A-Z{] ]] || option=$given
        elif [[ -n $given && $commands = *" $given "* ]]; then
            path+=("$given") # which may have commands of its own
            help=$("$1" "${path[@]}" --help 2>/dev/null)
            commands=" $(sed -nE "$list_commands" <<<"$help" | tr '\n' ' ')"
        else
            arguments=$((arguments + 1))
        fi
    done
    if [[ -n $option || $word = -*=* ]]; then
        commands=''
    elif [[ -z $is_literal && $word = -* ]]; then
        commands=$(grep -oE -- '--[a-z][a-z-]*' <<<"$help")
    elif [[ ${#path[@]} != 0 && $arguments = 0 && $help = *NAMESPACE/* ]]; then
        _quorate_keys "$1" "$word" "${2-${COMP_WORDS[COMP_CWORD]}}" "${options[@]}"
        return 0
    fi
    mapfile -t COMPREPLY < <(compgen -W "$commands" -- "$word")
    # Behind a command or an option there may be files.
    [ ${#COMPREPLY[@]} -gt 0 ] || compopt -o default 2>/dev/null
}
complete -F _quorate quorate quorate-node quorate-proxy
