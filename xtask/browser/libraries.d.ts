// `cargo xtask lint` checks the editor example without installing its libraries.
declare module '@codemirror/*';
declare module '@lezer/*';
declare module 'y-codemirror.next';
declare module 'y-websocket';
declare module 'yjs';
