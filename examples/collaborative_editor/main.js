// Decides who may edit which document. The node itself speaks the y-websocket protocol and stores the text.

import { HttpError, doc, info, live } from '@numax/sdk';

export default {
  /** @param {Request} request */
  fetch(request) {
    const { pathname } = new URL(request.url);
    if (pathname === '/status') return Response.json({ node: info.node() });

    const name = pathname.match(/^\/doc\/([\w-]{1,64})$/)?.[1];
    if (!name) throw new HttpError(404, 'Not found. Documents are at /doc/NAME.');
    // With a login, check the session here, and pass the user's `name` to label their cursor.
    live.edit(doc(`editor:${name}`), { write: true });
    return new Response();
  },
};
