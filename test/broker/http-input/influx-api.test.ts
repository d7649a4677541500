import { expect, test } from 'vitest';
import { healthResponse, parseInfluxRequest, queryResponse } from '../../../broker/http-input/influx-api.ts';
import { basicAuthHeader } from '../../../core/auth/index.ts';

test.each([
  ['/write?db=x&u=flows&p=secret', undefined],
  ['/write?db=x&u=flows&p=secret', 'Token (null)'],
  ['/write?db=x', basicAuthHeader('flows', 'secret')],
  ['/api/v2/write?db=x', 'Token secret'],
  ['//api/v2/write?db=x', 'Token flows:secret'],
  ['/api/v2/write?db=x', 'Bearer secret'],
])('takes the login out of %s with %s', (target, header) => {
  expect(parseInfluxRequest(target, header)).toEqual({ route: 'write', token: 'secret', query: 'db=x' });
});

test('responds without a login only to health checks', () => {
  const targets = ['/ping', '/ping?verbose=true', '/health', '/write', '/query'];
  const pass = expect.stringContaining('pass');
  expect(targets.map((each) => healthResponse(parseInfluxRequest(each)!))).toEqual([
    '',
    pass,
    pass,
    undefined,
    undefined,
  ]);
});

test('accepts only the statements that prepare a write', () => {
  expect(queryResponse('q=create+database+"a"')).toBe('{"results":[{"statement_id":0}]}');
  expect(queryResponse('q=SHOW DATABASES;')).toContain('[["lattice"]]');
  for (const q of ['', 'SELECT * FROM reading', 'SHOW SERIES', 'CREATE DATABASE a; DROP DATABASE b'])
    expect(() => queryResponse(`q=${q}`)).toThrow('can only write');
});
