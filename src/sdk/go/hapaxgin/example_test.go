package hapaxgin_test

import (
	"github.com/gin-gonic/gin"

	"hapax"
	"hapax/hapaxgin"
	"hapax/hapaxhttp"
)

func Example() {
	var client *hapax.Client
	var authenticate, charge gin.HandlerFunc
	router := gin.Default()

	caller := hapaxgin.Caller(func(c *gin.Context) string { return c.GetString("merchant") })
	router.POST("/charges", authenticate, hapaxgin.Middleware(client, caller, hapaxhttp.Operation("payments.charge")), charge)
}
