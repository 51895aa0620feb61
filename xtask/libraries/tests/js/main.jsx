// Each path is a case. `mock` in the query is the origin of the server to call.

import { fetch as sdkFetch } from '@numax/sdk';
import { Body, Button, Html, Tailwind } from '@react-email/components';
import { render } from '@react-email/render';
import OpenAI from 'openai';
import { Suspense, use } from 'react';
import { renderToReadableStream, renderToStaticMarkup, renderToString } from 'react-dom/server';
import { prerender } from 'react-dom/static';

const Title = ({ text }) => <h1>{text}</h1>;
const Later = ({ text }) => <Title text={use(text)} />;

function page() {
  const text = new Promise((resolve) => setTimeout(resolve, 20, 'ready'));
  return <main><Suspense fallback="waiting"><Later text={text} /></Suspense></main>;
}

const mail = (
  <Html>
    <Tailwind>
      <Body><Button className="font-bold" href="https://shop.test/confirm">Confirm</Button></Body>
    </Tailwind>
  </Html>
);

const cases = {
  string: () => renderToString(<Title text="Teeküche <b>" />),
  markup: () => renderToStaticMarkup(<Title text="tea" />),
  stream: () => renderToReadableStream(page()),
  long: () => renderToReadableStream(<ul>{Array.from({ length: 2000 }, (_, n) => <li key={n}>grün</li>)}</ul>),
  prerender: async () => (await prerender(page())).prelude,
  mail: () => render(mail),
  'mail-text': () => render(mail, { plainText: true }),
  async openai(mock) {
    const client = new OpenAI({ apiKey: 'none', baseURL: `${mock}/slow`, timeout: 90_000, maxRetries: 0 });
    const completion = await client.chat.completions.create({ model: 'm', messages: [] });
    return completion.choices[0].message.content;
  },
  'no-signal': async (mock) => (await fetch(`${mock}/slow`)).text(),
  'slow-body': async (mock) => (await fetch(`${mock}/slow-body`)).text(),
  'sdk-signal': async (mock) => (await sdkFetch(`${mock}/slow`, { signal: AbortSignal.timeout(90_000) })).text(),
};

export default {
  async fetch(request) {
    const { pathname, searchParams } = new URL(request.url);
    return new Response(await cases[pathname.slice(1)](searchParams.get('mock')));
  },
};
