import type { WaitingPi } from './enrolment.ts';

/** Why an operator should check a Pi before approving it; empty if there is no reason. */
export const cautionText = ({ replaces, isContested }: WaitingPi): string =>
  [
    ...(replaces === undefined ? [] : [`It would replace the login of ${replaces}.`]),
    ...(isContested ? ['Another waiting Pi claims the same serial number.'] : []),
  ].join(' ');
