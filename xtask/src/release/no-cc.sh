#!/bin/sh
# Replaces the C and C++ compilers and the archiver during `cargo check` for another platform. A check links nothing, so it
# needs no objects, and therefore no SDK from Apple or Microsoft. Build scripts only require that their archives exist.
for argument; do
    archive=${argument#-out:}
    case $archive in
    "$OUT_DIR"/*.a) : >"$archive" ;;
    esac
done
