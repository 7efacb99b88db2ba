#!/usr/bin/env bash
# Prints the path of the browser for the tests, or fails if there is none.
#
#   test/find-chromium.sh [headless]
#
# CHROMIUM names the browser, by path or as a command. With "headless", the headless shell comes
# first: it has no user interface, which saves CPU time for every new context.
set -euo pipefail

names=(chromium google-chrome google-chrome-stable chromium-browser chrome)
for folder in /Applications ${HOME:+"$HOME/Applications"}; do
	names+=("$folder/Google Chrome.app/Contents/MacOS/Google Chrome" "$folder/Chromium.app/Contents/MacOS/Chromium")
done
[[ ${1:-} != headless ]] || names=(chromium-headless-shell chrome-headless-shell "${names[@]}")
[[ -z ${CHROMIUM:-} ]] || names=("$CHROMIUM")

for name in "${names[@]}"; do
	path=$(command -v "$name") && [[ -f $path && -x $path ]] && echo "$path" && exit
done
if [[ -n ${CHROMIUM:-} ]]; then
	echo "CHROMIUM is \"$CHROMIUM\", which is not a program: set it to the path of Chrome or Chromium" >&2
else
	echo "Chrome or Chromium is required: install either one, or set CHROMIUM to its path" >&2
fi
exit 1
