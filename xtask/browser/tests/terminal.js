// Drives `numax top` in a tmux server of its own.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { NUMAX, home } from './nodes.js';
import { eventually } from './wait.js';

let servers = 0;

export class Top {
  #socket = join(home, `tmux-${servers++}`);

  /** Opens `numax top` at 80x24 until the test `t` ends. After it exits, the pane shows its status and terminal modes. */
  static async open(t, args, env = []) {
    const top = new Top();
    const script = '"$@"; echo "exit $?"; stty -a; read _';
    await top.tmux('new-session', '-d', '-x', '80', '-y', '24', '-c', home, 'sh', '-c', script, 'sh', 'env', 'NO_COLOR=', ...env, NUMAX, 'top', ...args);
    t.after(() => top.tmux('kill-server'));
    await top.shows(/1 Cluster|exit \d/);
    return top;
  }

  async tmux(...args) {
    return (await promisify(execFile)('tmux', ['-u', '-f', '/dev/null', '-S', this.#socket, ...args])).stdout;
  }

  press(...keys) {
    return this.tmux('send-keys', ...keys);
  }

  /** Waits until the screen matches all patterns, and returns it. A string may wrap over lines. */
  shows(...patterns) {
    return eventually(async () => {
      const screen = await this.tmux('capture-pane', '-p');
      const unwrapped = screen.replace(/[\s│]+/g, ' ');
      for (const pattern of patterns) {
        assert.ok(pattern instanceof RegExp ? pattern.test(screen) : unwrapped.includes(pattern), `${pattern} is not in\n${screen}`);
      }
      return screen;
    });
  }
}
