#compdef statuswire
# zsh completion for statuswire. Load it after compinit with: source <(statuswire completion zsh)
_statuswire() {
  local -a lines
  lines=(${(f)"$(${~words[1]} __complete "${(@)words[2,CURRENT]}" 2>/dev/null)"})
  if [[ $lines[1] == :files ]]; then
    compset -P '--*='
    _files
  else
    lines=("${(@)lines/$'\t'/:}")
    _describe statuswire lines
  fi
}
if [[ $funcstack[1] == _statuswire ]]; then
  _statuswire "$@"
else
  compdef _statuswire statuswire
fi
