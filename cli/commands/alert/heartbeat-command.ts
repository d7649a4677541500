import { meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

const load = () => import('./heartbeat.ts');

export function addHeartbeatCommands(alert: Command, durationOf: (text: string) => number): void {
  const heartbeat = alert
    .command('heartbeat')
    .description('call a URL while readings are stored, so that a monitor notices a dead site')
    .details('\nExample:\n  $ lattice alert heartbeat set https://hc-ping.com/UUID');
  const add = (name: string, description: string, ...examples: string[]): Command =>
    meshOptions(heartbeat.command(name, { isDefault: name === 'show' }))
      .description(description)
      .details(`\nExamples:${examples.map((rest) => `\n  $ lattice alert heartbeat ${rest}`).join('')}`);
  add(
    'set',
    'set the heartbeat URL',
    'set https://hc-ping.com/UUID',
    'set https://kuma.example.com/api/push/TOKEN --every 30s',
  )
    .argument('<url>', 'a ping URL of healthchecks.io, a push URL of Uptime Kuma, or any URL to GET')
    .option('--every <duration>', 'time between calls (default: 1m)', durationOf)
    .option('--idle <duration>', 'stop calling when no reading was stored for this long (default: 15m)', durationOf)
    .run(async (options, url) => (await load()).setHeartbeat({ ...options, url }));
  add('show', 'show the heartbeat and its last call', 'show').run(async (options) =>
    (await load()).showHeartbeat(options),
  );
  add('test', 'call the heartbeat URL once', 'test').run(async (options) => (await load()).testHeartbeat(options));
  add('remove', 'stop the heartbeat', 'remove').run(async (options) => (await load()).removeHeartbeat(options));
}
