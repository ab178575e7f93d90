"""The same wallet in Django. Its settings are in `django_wallet.settings`."""
