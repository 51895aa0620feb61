"""What CPython lacks in WebAssembly: files, TLS, an event loop and key derivation. Only the engine imports this package."""
