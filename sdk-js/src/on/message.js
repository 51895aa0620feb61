// Functions that are called with messages.

import { messaging } from '#host';
import { call } from '../errors.js';
import { registered, string, value } from '../values.js';

const noted = [];

export const subscribe = (topics, f) =>
  void noted.push({ topics: string(topics, 'a pattern of topics').split('.'), f: registered(f, 'what hears of messages') });

const fits = (topics, topic) =>
  (topics.at(-1) === '>' ? topic.length >= topics.length : topic.length === topics.length) &&
  topics.every((part, at) => part === '*' || part === '>' || part === topic[at]);

export const init = () => noted.forEach(({ topics }) => call(messaging.subscribe, topics.join('.')));

/** `message-handler`. */
export const handler = {
  async onMessage({ topic, payload, node }) {
    for (const { topics, f } of noted) if (fits(topics, topic.split('.'))) await f({ topic, payload: value(payload), node });
  },
};
