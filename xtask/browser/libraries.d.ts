// `cargo xtask lint` checks the editor example and the guides' scripts without installing their libraries.
declare module '@codemirror/*';
declare module '@hocuspocus/provider';
declare module '@lezer/*';
declare module '@tiptap/*';
declare module 'ws';
declare module 'y-codemirror.next';
declare module 'y-websocket';
declare module 'yjs';
