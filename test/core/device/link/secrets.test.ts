import { expect, it } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { answerSecrets, SecretsClient } from '../../../../core/device/link/index.ts';

function device(username = 'pi') {
  const [clock, requests, answers] = [new VirtualClock(), [] as Buffer[], [] as object[]];
  const client = new SecretsClient({
    device: 'pi',
    login: { username, password: '7.right' },
    link: { publish: (_, payload) => requests.push(Buffer.from(payload)) > 0 },
    clock,
    onAnswer: (secrets) => answers.push(secrets),
    onFault: (error) => expect.unreachable(String(error)),
  });
  client.ask();
  const hear = async (text = '') => {
    client.heard(Buffer.from(text));
    await new Promise(setImmediate);
  };
  return { clock, requests, answers, hear };
}
const answer = (request: Buffer, value: string, password = '7.right') =>
  answerSecrets(
    request,
    (issue) => (issue === 7 ? [password] : []),
    () => ({ KEY: value }),
  );

it('takes only the answer to its own last request', async () => {
  const { requests, answers, hear } = device();
  const old = answer(requests[0], 'old');
  await hear(old);
  await hear();
  const fresh = answer(requests[1], 'new');
  await hear(old);
  await hear(JSON.stringify({ ...JSON.parse(old), proof: JSON.parse(fresh).proof }));
  await hear('not JSON');
  await hear(fresh);
  await hear(old);
  expect(answers).toEqual([{ KEY: 'old' }, { KEY: 'new' }]);
});

it('is answered only if it proves a valid password, for its own key', () => {
  const [[own], [other]] = [device().requests, device().requests];
  expect(answer(own, 'x', '7.rotated')).toBeUndefined();
  const swapped = JSON.stringify({ ...JSON.parse(String(own)), key: JSON.parse(String(other)).key });
  for (const text of [swapped, '', '{}', '[']) expect(answer(Buffer.from(text), 'x')).toBeUndefined();
});

it('repeats a request until it is answered, and asks again after ten minutes', async () => {
  const { clock, requests, hear } = device();
  await clock.advance(3_000);
  expect(requests).toHaveLength(3);
  await hear(answer(requests[0], 'x'));
  await clock.advance(599_000);
  expect(requests).toHaveLength(3);
  await clock.advance(1_000);
  expect(requests).toHaveLength(4);
});

it('does not ask with a shared login', () => {
  expect(device('fleet').requests).toEqual([]);
});
