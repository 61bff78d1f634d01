#!/usr/bin/env node
// The program of the checkout is that of its root.
import '../../../bin/distrokv.mjs';
