import { shellQuote } from '../../../../../core/base/command/shell-quote.ts';

export interface Login {
  username: string;
  password: string;
}

/** A JSON string is also a string literal in JavaScript and Python. */
const literal = JSON.stringify;

/** Programs that print each message on `topic`. Over TLS, they read ca.pem from the current folder. */
export function snippetsOf(url: string, topic: string, { username, password }: Login) {
  const isTls = url.startsWith('mqtts:');
  // Older browsers find no host in a URL with an unknown scheme.
  const [, host = '', port = ''] = /\/\/\[?(.*?)\]?:(\d+)$/.exec(url) ?? [];
  const options = ['-h', host, '-p', port, ...(isTls ? ['--cafile', 'ca.pem'] : []), '-u', username, '-P', password];
  return {
    mosquitto_sub: ['mosquitto_sub', ...options, '-t', topic, '-v'].map(shellQuote).join(' '),
    'Node.js': `${isTls ? 'import { readFileSync } from "node:fs";\n' : ''}import mqtt from "mqtt";

const client = await mqtt.connectAsync(${literal(url)}, {
  username: ${literal(username)},
  password: ${literal(password)},${isTls ? '\n  ca: readFileSync("ca.pem"),' : ''}
});
client.on("error", (error) => console.error(error.message));
client.on("message", (topic, payload) => console.log(topic, JSON.parse(payload)));
await client.subscribeAsync(${literal(topic)});`,
    Python: `import json
from paho.mqtt import subscribe

def show(client, userdata, message):
    print(message.topic, json.loads(message.payload), flush=True)

subscribe.callback(
    show, ${literal(topic)}, hostname=${literal(host)}, port=${port},
    auth={"username": ${literal(username)}, "password": ${literal(password)}},${isTls ? '\n    tls={"ca_certs": "ca.pem"},' : ''}
)`,
  };
}
