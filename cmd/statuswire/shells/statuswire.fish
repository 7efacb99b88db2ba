# fish completion for statuswire. Load it with: statuswire completion fish | source
function __statuswire_complete
    set -l words (commandline -opc)
    set -l current (commandline -ct)
    $words[1] __complete $words[2..] "$current" 2>/dev/null
end
complete -c statuswire -f -a '(__statuswire_complete | string match -v :files)'
complete -c statuswire -F -n 'contains -- :files (__statuswire_complete)'
