# Bash completion for flotilla. It reads the tool's help pages, so it follows every new option.

_flotilla_commands() {
  [[ $1 == *SUBCOMMAND* ]] && sed -n 's/^  \([a-z][a-z-]*\)  .*/\1/p' <<<"$1"
}

_flotilla() {
  local program=$1 current=$2 previous=$3 word words path=() top page
  top=$("$program" --help 2>/dev/null) || return
  page=$top
  for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    _flotilla_commands "$page" | grep -qxF -e "$word" || continue
    path+=("$word")
    page=$("$program" "${path[@]}" --help 2>/dev/null)
  done

  case "${path[*]} $previous $current" in
    *" -o "* | *" --output "*) words="table plain json raw" ;;
    "import --format "*) words="csv tsv json tab" ;;
    "export --format "*) words="json tab" ;;
    *)
      if [[ $current == -* ]]; then
        words=$(sed -n 's/^ \+\(-.,\)\?\(--[a-z-]*\).*/\2/p' <<<"$top"$'\n'"$page" | sort -u)
      else
        words=$(_flotilla_commands "$page")
      fi
      ;;
  esac
  mapfile -t COMPREPLY < <(compgen -W "$words" -- "$current")
}

complete -o default -F _flotilla flotilla
