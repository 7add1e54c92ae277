# Fish completion for ringctl, which finds the candidates itself.

function __ringctl_complete
    set -l current (commandline -ct)
    set -l words (commandline -opc | string replace -r '^~/' ~/)
    set -l last (string unescape -- "$current")
    for line in (command $words[1] completion fish -- $words[2..] "$last" 2>/dev/null)
        switch $line
            case :files :directories
                set -l option (string match -r -- '^--[^=]*=' "$current")
                set -l paths (complete -C "__ringctl_path "(string replace -r -- '^--[^=]*=' '' "$current"))
                test $line = :files; or set paths (string match -- '*/' $paths)
                string join \n -- "$option"$paths
            case '*'
                printf '%s\n' $line
        end
    end
end

complete -c ringctl -f -a '(__ringctl_complete)'
