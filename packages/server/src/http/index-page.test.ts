import assert from 'node:assert/strict';
import { test } from 'node:test';
import { indexPageHandler } from './index-page.ts';
import type { HttpRequest, HttpResponse } from '../common/network/http-types.ts';

test('a browser gets a static page only if the dashboard is disabled', () => {
  const request = { method: 'GET', path: '/', headers: { accept: 'text/html' } } as unknown as HttpRequest;
  const options = { name: '<n1>', apiVersion: '3.7.4', url: 'http://127.0.0.1:2379', hasGateway: true };
  const page = indexPageHandler({ ...options, hasDashboard: false })(request) as HttpResponse;
  assert.match(page.body as string, /^<!doctype html>.*&#60;n1&#62;.*\/v3\/kv\/range/s);
  assert.equal(indexPageHandler({ ...options, hasDashboard: true })(request), undefined);
});
