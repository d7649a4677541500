export { decryptDestinations, describeDestinations, encryptDestinations, sendTo } from './destinations.ts';
export { PartialDelivery, sendMail } from './email.ts';
export { callUrl } from './http.ts';
export { DeliveryError, NoResponse, SITE_PROBLEM, type Worded } from './message.ts';
export { cancellationOf } from './webhook.ts';
