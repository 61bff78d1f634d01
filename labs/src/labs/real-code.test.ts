// Shows that the real code has the properties of every lab. Many labs share their most expensive properties, such as the
// cluster runs, so all are checked in this process, and each only once.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Property, Story, casesOf } from '../checks/property.ts';
import { LABS } from './catalog.ts';

const passed = new Set<Property>();

for (const lab of LABS)
  test(`${lab.name} passes with the real code`, async () => {
    const properties = await lab.properties();
    assert.ok(properties.length > 0);
    for (const property of properties.filter((each) => !passed.has(each))) {
      for (const { given, seed, run } of casesOf(property)) {
        const story = new Story();
        await assert.doesNotReject(async () => run(story), `${property.claim}: ${given}`);
        // An example describes its input, whereas a seed says nothing to the reader.
        assert.ok(seed === undefined || story.steps.length > 0, `${property.claim}: ${given} reports no steps`);
      }
      passed.add(property);
    }
  });
