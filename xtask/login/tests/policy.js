import { policyTables } from '@numax/sdk/better-auth';

/** The policy of a module that has only Better Auth with these options. */
export const policyFor = (options) => `version = 1
[http]
reuse = { max = 1000 }
[capabilities]
network.serve = true
maps = ["auth:*"]
expiring = ["auth:*"]
env = ["BETTER_AUTH_SECRET", "BETTER_AUTH_SECRETS", "BETTER_AUTH_URL", "BETTER_AUTH_TRUSTED_ORIGINS"]
locks = true
random = true
time = true
${policyTables(options)}`;

export const SECRET = 'only-for-tests-0123456789abcdefghijklmnop';
