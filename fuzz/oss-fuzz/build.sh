#!/bin/bash
# Builds one executable and one seed archive for each folder in fuzz/corpus.
set -euo pipefail

for corpus in fuzz/corpus/*/; do
    name=$(basename "$corpus")
    NUMAX_FUZZ_BUILT_IN=$name cargo fuzz build -O --debug-assertions --features libfuzzer
    cp target/x86_64-unknown-linux-gnu/release/numax-fuzz "$OUT/$name"
    zip --quiet --junk-paths "$OUT/${name}_seed_corpus.zip" "$corpus"*
done
