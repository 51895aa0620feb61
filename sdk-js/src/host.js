// What the host offers, by its interfaces. Tests have testing/host.js instead, with the same functions.

import * as blobs from 'numax:runtime/blobs@0.2.0';
import * as changes from 'numax:runtime/changes@0.2.0';
import * as claims from 'numax:runtime/claims@0.2.0';
import * as cluster from 'numax:runtime/cluster@0.2.0';
import * as counters from 'numax:runtime/counters@0.2.0';
import * as database from 'numax:runtime/database@0.2.0';
import * as docs from 'numax:runtime/docs@0.2.0';
import * as expiring from 'numax:runtime/expiring@0.2.0';
import * as info from 'numax:runtime/info@0.2.0';
import * as jobs from 'numax:runtime/jobs@0.2.0';
import * as lists from 'numax:runtime/lists@0.2.0';
import * as live from 'numax:runtime/live@0.2.0';
import * as local from 'numax:runtime/local@0.2.0';
import * as maps from 'numax:runtime/maps@0.2.0';
import * as messaging from 'numax:runtime/messaging@0.2.0';
import * as passwords from 'numax:runtime/passwords@0.2.0';
import * as pnCounters from 'numax:runtime/pn-counters@0.2.0';
import * as registers from 'numax:runtime/registers@0.2.0';
import * as sets from 'numax:runtime/sets@0.2.0';
import * as sql from 'numax:runtime/sql@0.2.0';
import * as timers from 'numax:runtime/timers@0.2.0';
import * as turn from 'numax:runtime/turn@0.2.0';
import * as environment from 'wasi:cli/environment@0.2.12';
import * as stdin from 'wasi:cli/stdin@0.2.12';

const last = { time: 0, count: 0 };

/** The time and the counter of the last id that this instance made. */
export const lastId = () => last;

/** @type {Record<string, string> | undefined} */
let knownVariables;

/** The environment, which is fixed for the life of an instance. */
export const variables = () => (knownVariables ??= Object.fromEntries(environment.getEnvironment()));

export {
  blobs, changes, claims, cluster, counters, database, docs, expiring, info, jobs, lists, live, local, maps,
  messaging, passwords, pnCounters, registers, sets, sql, timers, turn, environment, stdin,
};
