#!/bin/sh
# Installs numax @VERSION@: the program, its manual and completions, below ~/.local. Nothing else is changed.
# Everything stands in functions, so a download of this file that breaks off does nothing.
set -eu

VERSION='@VERSION@'
CHECKSUMS='@CHECKSUMS@'
DOWNLOAD=${NUMAX_DOWNLOAD:-@DOWNLOAD@}

usage() {
    cat <<END
Installs numax $VERSION.

    sh install.sh [--to DIR] [--uninstall]

  --to DIR      into DIR/bin and DIR/share (default: ~/.local)
  --uninstall   removes what was installed there; projects and data stay

NUMAX_DOWNLOAD names another address that has the archives.
END
}

fail() {
    printf 'error: %s\n' "$*" >&2
    exit 1
}

has() {
    command -v "$1" >/dev/null 2>&1
}

# Sets NAME and SHA256.
choose_archive() {
    system="$(uname -s) $(uname -m)"
    case $system in
    'Linux x86_64') target=x86_64-unknown-linux-gnu ;;
    'Linux aarch64' | 'Linux arm64') target=aarch64-unknown-linux-gnu ;;
    'Darwin x86_64') target=x86_64-apple-darwin ;;
    'Darwin arm64') target=aarch64-apple-darwin ;;
    MINGW* | MSYS* | CYGWIN*) fail "on Windows, unpack ${DOWNLOAD%/}/numax-$VERSION-x86_64-pc-windows-msvc.zip instead" ;;
    *) target=unknown ;;
    esac
    NAME=numax-$VERSION-$target
    while read -r SHA256 file; do
        if [ "$file" = "$NAME.tar.gz" ]; then return; fi
    done <<END
$CHECKSUMS
END
    fail "this is $system, for which the installer has no build. From the sources: cargo install --locked --path host/node/cli"
}

check_tools() {
    has curl || has wget || fail 'neither curl nor wget is in PATH: install one of them'
    has sha256sum || has shasum || fail 'neither sha256sum nor shasum is in PATH: install one of them'
    for tool in tar gzip find; do
        has "$tool" || fail "$tool is not in PATH: install it"
    done
}

download() {
    url="${DOWNLOAD%/}/$NAME.tar.gz"
    case $url in
    file://*) cp "${url#file://}" "$1" ;;
    *) if has curl; then curl -fsSL -o "$1" "$url"; else wget -q -O "$1" "$url"; fi ;;
    esac ||
        fail "cannot download $url to $prefix: check the network, NUMAX_DOWNLOAD, and the room on the disk"
    sum=$(if has sha256sum; then sha256sum; else shasum -a 256; fi <"$1")
    [ "${sum%% *}" = "$SHA256" ] ||
        fail "$url is damaged or of another version: its SHA-256 is ${sum%% *}, not $SHA256. Nothing was installed."
}

install() {
    choose_archive
    check_tools
    # On the file system of the program, so that a rename replaces it: a numax that runs goes on, and none is ever half there.
    { mkdir -p "$prefix/bin" "$prefix/share" && work=$(mktemp -d "$prefix/bin/.numax-XXXXXX"); } ||
        fail "cannot write to $prefix: name another folder with --to"
    trap 'rm -rf "$work"' EXIT
    trap 'exit 1' HUP INT TERM
    download "$work/archive"
    tar -xzf "$work/archive" -C "$work" || fail "cannot unpack into $prefix: is there room?"
    "$work/$NAME/bin/numax" --version >/dev/null || fail "the program does not run in $prefix: name another folder with --to"
    (cd "$work/$NAME" && find share) | while read -r path; do
        [ ! -e "$prefix/$path" ] || [ -w "$prefix/$path" ] ||
            fail "cannot write to $prefix/$path: name another folder with --to. Nothing was installed."
    done
    { cp -R "$work/$NAME/share/." "$prefix/share" && mv -f "$work/$NAME/bin/numax" "$prefix/bin/"; } ||
        fail "cannot write to $prefix: name another folder with --to"
    # Other programs are called nx, too.
    ln -s numax "$prefix/bin/nx" 2>/dev/null || is_our_nx || echo "$prefix/bin/nx is another program, and stays."

    printf 'numax %s is installed as %s\n\n' "$VERSION" "$prefix/bin/numax"
    if [ "$(command -v numax)" != "$prefix/bin/numax" ]; then
        printf '%s\n' "For your shell to find it, run this, and add it to your profile:" "    export PATH=\"$prefix/bin:\$PATH\"" ''
    fi
    echo 'Now:  numax new desks --template login    # numax new --help lists the other templates and languages'
}

is_our_nx() {
    [ "$(readlink "$prefix/bin/nx")" = numax ]
}

uninstall() {
    [ -e "$prefix/bin/numax" ] || fail "there is no $prefix/bin/numax: name its folder with --to"
    if is_our_nx; then rm "$prefix/bin/nx"; fi
    (cd "$prefix" && rm -rf bin/numax share/doc/numax share/man/man1/numax.1 share/man/man1/numax-*.1 @COMPLETIONS@)
    echo "numax is removed from $prefix. What it has fetched and compiled is in ~/.cache/numax."
}

main() {
    action=install
    prefix=${HOME:+$HOME/.local}
    while [ $# -gt 0 ]; do
        case $1 in
        --to)
            [ $# -gt 1 ] || fail '--to needs a folder'
            prefix=$2
            shift
            ;;
        --uninstall) action=uninstall ;;
        -h | --help) usage && return ;;
        *) fail "$1 is not known: there are --to DIR, --uninstall and --help" ;;
        esac
        shift
    done
    case $prefix in
    '') fail 'HOME is not set: name a folder with --to' ;;
    /*) ;;
    *) prefix=$PWD/$prefix ;;
    esac
    "$action"
}

main "$@"
