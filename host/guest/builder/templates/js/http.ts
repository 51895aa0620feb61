// A shopping list that every node of the cluster shares. Its page is public/index.html.

import { HttpError, follow, set } from '@numax/sdk';

const items = set('my-app:items');

export default {
  fetch(request: Request) {
    const [, list, item] = segments(request);
    if (list === 'feed') {
      follow(items); // the node keeps the connection and streams each change
      return new Response();
    }
    if (list !== 'items' || (request.method !== 'GET' && !item)) throw new HttpError(404, 'no such thing here');
    if (request.method === 'PUT') items.add(item.toLowerCase());
    if (request.method === 'DELETE') items.remove(item.toLowerCase());
    return Response.json([...items]);
  },
};

function segments(request: Request) {
  try {
    return new URL(request.url).pathname.split('/').map(decodeURIComponent);
  } catch {
    throw new HttpError(400, 'the path is not percent-encoded UTF-8');
  }
}
