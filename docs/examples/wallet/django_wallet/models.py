from django.db import models


class Wallet(models.Model):
    """The money of one customer, in cents."""

    id = models.BigAutoField(primary_key=True)
    balance = models.IntegerField()

    def __str__(self) -> str:
        return f"wallet {self.id}"
