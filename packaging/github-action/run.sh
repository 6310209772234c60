#!/usr/bin/env bash
# The body of action.yml. Inputs arrive in environment variables, so the shell never evaluates them.
set -euo pipefail
root=$RUNNER_TEMP/tribunal
mkdir -p "$root"
if [[ $TARBALL == *://* ]]; then
    curl -fsSL --url "$TARBALL" | tar -xz --strip-components=1 -C "$root"
elif [[ -n $TARBALL ]]; then
    tar -xzf "$TARBALL" --strip-components=1 -C "$root"
else
    (cd "$GITHUB_ACTION_PATH/../.." && cargo install --locked --force --root "$root" --path scenarios/cli)
fi
"$root/bin/tribunal" --version
echo "$root/bin" >>"$GITHUB_PATH"

paths=()
while read -r path; do
    [[ -z $path ]] || paths+=("$path")
done <<<"$SCENARIOS"
[[ ${#paths[@]} -eq 0 ]] || "$root/bin/tribunal" run --profile ci --github --junit="$JUNIT" -- "${paths[@]}"
