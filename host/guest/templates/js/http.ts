// A shopping list that every node of the cluster shares. Its page is public/index.html.

import { HttpError, set } from '@numax/sdk';

const items = set('my-app:items');

export default {
  fetch(request: Request) {
    const [, list, item] = new URL(request.url).pathname.split('/');
    if (list !== 'items' || (request.method !== 'GET' && !item)) throw new HttpError(404, 'no such thing here');
    if (request.method === 'PUT') items.add(decodeURIComponent(item));
    if (request.method === 'DELETE') items.remove(decodeURIComponent(item));
    return Response.json([...items]);
  },
};
