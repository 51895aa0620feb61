import os
import unittest
from unittest.mock import mock_open, patch

from numax._guest import tls

OWN_CAS = "its own CA certificates.*SSL_CERT_FILE.*environment of the numax process"


def environment(**variables):
    return patch.dict(os.environ, variables, clear=True)


class Trust(unittest.TestCase):
    def assert_refused(self, context, reason=OWN_CAS):
        with self.assertRaisesRegex(tls.SSLError, reason):
            context.check_supported()

    def test_the_modules_variables_narrow_the_default_cas(self):
        for name in ("SSL_CERT_FILE", "SSL_CERT_DIR"):
            with self.subTest(name), environment(**{name: "/app/own"}):
                self.assert_refused(tls.create_default_context())
                tls.create_default_context(cafile="/packages/certifi/cacert.pem").check_supported()
                tls._create_unverified_context().check_supported()

    def test_a_context_needs_cas_if_it_verifies(self):
        context = tls.SSLContext(tls.PROTOCOL_TLS_CLIENT)
        self.assert_refused(context, "without CA certificates")
        with environment(SSL_CERT_FILE="/packages/certifi/cacert.pem"):
            context.load_default_certs()
        context.check_supported()
        tls.SSLContext().check_supported()

    def test_a_large_private_bundle_is_not_taken_for_the_public_cas(self):
        with patch("builtins.open", mock_open(read_data=b"BEGIN CERTIFICATE" * 60)):
            self.assert_refused(tls.create_default_context(cafile="/packages/corp/cacert.pem"), "its own CA certificates")
