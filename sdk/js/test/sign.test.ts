import { expect, test } from "vitest";
import { signUserId } from "../src/node/index.js";

test("a signed user ID is the same as in the Go SDK", () => {
  expect(signUserId("secret", "u42")).toBe("u42.168f3ef0b95e3bc5eea6df8da6e5280ec3fef293908e5efc458372588ba8ab8b");
});
