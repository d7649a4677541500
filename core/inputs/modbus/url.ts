import { LatticeError } from '../../base/errors/index.ts';
import { parseDuration } from '../../base/time/duration.ts';

export type Endpoint =
  | { transport: 'tcp' | 'rtu+tcp'; host: string; port: number; ignoresTransactionId?: true }
  | { transport: 'rtu'; path: string; baud: number; parity: 'none' | 'even' | 'odd'; stopBits: 1 | 2 };

/** One unit on a bus, and how to talk to it. */
export interface ModbusTarget {
  endpoint: Endpoint;
  unit: number;
  /** How long to wait for a response, beyond the time that its bytes take on a local serial line. */
  timeoutMs: number;
  /** The least idle time on the bus before and after a request. */
  pauseMs: number;
}

const FORMS = 'Write tcp://HOST:502/UNIT, rtu+tcp://HOST:PORT/UNIT or rtu:///dev/ttyUSB0?unit=1&baud=9600&parity=none.';
const TRANSPORTS = new Map<string, Endpoint['transport']>([
  ['tcp:', 'tcp'],
  ['rtu+tcp:', 'rtu+tcp'],
  ['rtu-over-tcp:', 'rtu+tcp'],
  ['rtu:', 'rtu'],
  ['serial:', 'rtu'],
]);
const OPTIONS = ['unit', 'timeout', 'pause'];
const OWN_OPTIONS = { tcp: ['transactionId'], 'rtu+tcp': [], rtu: ['baud', 'parity', 'stopBits'] };
const PARITIES = ['none', 'even', 'odd'] as const;
const TIMEOUT_MS = 1_000;
/** The standard requires only 3.5 characters, but Eastron's protocol document asks for 60 ms. */
const RTU_PAUSE_MS = 60;

/** Throws USAGE. */
export function parseModbusUrl(text: string): ModbusTarget {
  const invalid = (reason: string): never => {
    throw new LatticeError('USAGE', `The Modbus URL ${reason}.`, { remedy: FORMS });
  };
  const url = URL.canParse(text) ? new URL(text) : invalid('is malformed');
  const transport = TRANSPORTS.get(url.protocol) ?? invalid('has an unknown scheme');
  if (url.username !== '' || url.password !== '' || url.hash !== '') invalid('cannot have a login or a #');
  const query = url.searchParams;
  const known = [...OPTIONS, ...OWN_OPTIONS[transport]];
  for (const key of query.keys()) {
    if (!known.includes(key)) invalid(`has the option ${JSON.stringify(key)}, but takes only ${known.join(', ')}`);
    if (query.getAll(key).length > 1) invalid(`has ${key} twice`);
  }
  const integer = (name: string, given: string, min: number, max: number): number =>
    /^\d+$/.test(given) && Number(given) >= min && Number(given) <= max
      ? Number(given)
      : invalid(`needs a ${name} from ${min} to ${max}`);
  const durationMs = (key: string, defaultMs: number, minMs: number): number => {
    const ms = parseDuration(query.get(key) ?? `${defaultMs}ms`);
    return ms >= minMs && ms <= 60_000 ? ms : invalid(`needs a ${key} from ${minMs}ms to 60s, with its unit`);
  };

  let unit = query.get('unit') ?? undefined;
  let endpoint: Endpoint;
  if (transport === 'rtu') {
    if (url.host !== '' || url.pathname.length < 2 || !url.pathname.startsWith('/'))
      invalid('needs three slashes before the path of a serial port; for a serial server on the network, use rtu+tcp');
    let path = url.pathname.replace(/(%[\da-f]{2})+/gi, (hex) => `${Buffer.from(hex.replaceAll('%', ''), 'hex')}`);
    // The unit may end the path, as it does for TCP. The number of a pseudo-terminal is not one.
    const parts = unit === undefined ? /^(?!\/dev\/pts\/\d+$)(.+)\/(\d+)$/.exec(path) : null;
    if (parts !== null) [path, unit] = [parts[1]!, parts[2]];
    const parity = (query.get('parity') ?? 'none').toLowerCase();
    endpoint = {
      transport,
      path,
      baud: integer('baud rate', query.get('baud') ?? '9600', 300, 4_000_000),
      parity:
        PARITIES.find((each) => each === parity || each[0] === parity) ?? invalid('needs parity none, even or odd'),
      stopBits: integer('number of stop bits', query.get('stopBits') ?? '1', 1, 2) as 1 | 2,
    };
  } else {
    const inPath = url.pathname.replace(/^\/|\/$/g, '');
    if (inPath !== '') unit = unit === undefined ? inPath : invalid('has the unit twice');
    const host = url.hostname.replace(/^\[|\]$/g, '').toLowerCase() || invalid('has no host');
    endpoint = { transport, host, port: integer('port', url.port || '502', 1, 65_535) };
    const transactionId = query.get('transactionId') ?? 'check';
    if (transactionId === 'ignore') endpoint.ignoresTransactionId = true;
    else if (transactionId !== 'check') invalid('needs transactionId check or ignore');
  }
  return {
    endpoint,
    // On a serial line, unit 0 is the broadcast address, which no device answers.
    unit: integer('unit id', unit ?? '1', transport === 'tcp' ? 0 : 1, 255),
    timeoutMs: durationMs('timeout', TIMEOUT_MS, 10),
    pauseMs: durationMs('pause', transport === 'tcp' ? 0 : RTU_PAUSE_MS, 0),
  };
}

/** Identifies a bus: units with the same key share one connection. */
export function busKey(endpoint: Endpoint): string {
  if (endpoint.transport === 'rtu') return endpoint.path;
  return `${endpoint.host.includes(':') ? `[${endpoint.host}]` : endpoint.host}:${endpoint.port}`;
}
