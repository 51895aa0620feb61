export const userOf = (request) => /(?:^|; )user=(\w+)/.exec(request.headers.get('cookie') ?? '')?.[1];
