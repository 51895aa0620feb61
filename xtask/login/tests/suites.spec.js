// Every suite that Better Auth publishes for adapters, on the SDK's test node with the tables of `policyTables`.

import * as suites from '@better-auth/test-utils/adapter';
import { numaxAdapter } from '@numax/sdk/better-auth';
import { NodeState } from '../node_modules/@numax/sdk/src/testing/node-state.js';
import { policyFor } from './policy.js';

const { execute } = await suites.testAdapter({
  // The node keeps its values and gets other tables, as after a reload with a new policy.
  adapter: () => (options) => {
    const node = NodeState.here;
    node.request('policy', { node: node.number, policy: { text: policyFor(options) } });
    return numaxAdapter()(options);
  },
  runMigrations() {},
  tests: Object.entries(suites).filter(([name]) => name.endsWith('TestSuite') && name !== 'createTestSuite').map(([, suite]) => suite()),
});
execute();
