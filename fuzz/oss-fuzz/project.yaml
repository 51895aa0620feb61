# Add `primary_contact`, a maintainer's email address, before submitting this file.
homepage: https://github.com/numax/numax
main_repo: https://github.com/numax/numax
language: rust
fuzzing_engines: [libfuzzer]
sanitizers: [address]
